package main

import "github.com/spf13/cobra"

// startServices starts the daemon `_services` in the control plane. It calls onExit if the daemon exits.
func (c *cluster) startServices(onExit func(error)) error {
	return c.launch(processSpec{
		group: c.controlPlaneCgroup(),
		netns: c.controlPlaneNetns(),
		log:   c.log("services"),
		argv:  []string{c.tool(), "_services", "--name", c.name},
	}, onExit)
}

// servicesCommand returns the hidden command that serves the registries and makes new volumes writable.
func servicesCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use:    "_services",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			c, err := openCluster(*name)
			if err != nil {
				return err
			}
			failure := make(chan error) // The first failure ends the process.
			go func() { failure <- c.serveRegistry(openRegistry) }()
			go func() { failure <- c.serveRegistry(privateRegistry) }()
			go func() { failure <- makeVolumesWritable(c.path("volumes")) }()
			return <-failure
		},
	}
}
