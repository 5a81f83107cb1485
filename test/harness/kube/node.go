package main

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"os"
	"strconv"
	"text/template"
	"time"
)

// files holds the configuration templates of a node's programs, and the cluster's initial objects.
//
//go:embed files
var files embed.FS

// configure writes the configuration of the node's programs.
func (n node) configure() error {
	for _, folder := range []string{"root", "run", "cni", "ipam", "cni-lib", "kubelet"} {
		if err := os.MkdirAll(n.file(folder), 0o755); err != nil {
			return err
		}
	}
	for from, to := range map[string]string{
		"containerd.toml": "containerd.toml",
		"cni.conflist":    "cni/10-ptp.conflist",
		"kubelet.yaml":    "kubelet.yaml",
	} {
		text, err := n.render(from)
		if err != nil {
			return err
		}
		if err := os.WriteFile(n.file(to), text, 0o644); err != nil {
			return err
		}
	}
	// Pods with dnsPolicy Default get this file. CoreDNS is such a pod, and must not use the host's resolver.
	return os.WriteFile(n.file("resolv.conf"), []byte("nameserver "+dnsIP+"\n"), 0o644)
}

// render executes an embedded template with the node's values.
func (n node) render(file string) ([]byte, error) {
	parsed, err := template.New(file).Option("missingkey=error").ParseFS(files, "files/"+file)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = parsed.Execute(&text, map[string]string{
		"Cluster": n.cluster.name, "Dir": n.file(), "Bin": n.cluster.Bin, "Runc": n.cluster.Runc, "Group": n.cgroup(),
		"PodRange": n.podRange(), "DNS": dnsIP, "Domain": clusterDomain,
		"PauseImage": pauseImage, "Snapshotter": snapshotterName,
	})
	return text.Bytes(), err
}

// powerOn starts the node's supervisor, which starts its daemons. Bind mounts give each node private copies of
// the folders that would conflict on one host, such as for sockets and pod logs.
func (n node) powerOn(onExit func(error)) error {
	if err := makeCgroup(n.systemCgroup()); err != nil {
		return err
	}
	mounts := map[string]string{
		n.file("run"):             "/run/containerd",
		n.file("kubelet"):         "/var/lib/kubelet",
		n.file("cni-lib"):         "/var/lib/cni",
		n.logs():                  "/var/log",
		n.cluster.path("volumes"): provisionerDir, // all nodes see all volumes, as on network storage
	}
	var binds []string
	for from, to := range mounts {
		for _, folder := range []string{from, to} {
			if err := os.MkdirAll(folder, 0o755); err != nil {
				return err
			}
		}
		binds = append(binds, from+":"+to)
	}
	return n.cluster.launch(processSpec{
		group: n.systemCgroup(),
		netns: n.netns(),
		binds: binds,
		log:   n.cluster.log(n.hostname()),
		// The hidden command `_node` runs node.supervise.
		argv: []string{n.cluster.tool(), "_node", "--name", n.cluster.name, strconv.Itoa(n.number)},
	}, onExit)
}

// powerOff simulates a power failure. It cuts the link before it kills the node's processes, so that peers see
// no TCP resets. It then deletes the state that a real machine keeps in memory.
func (n node) powerOff(ctx context.Context) error {
	if err := n.cut(ctx); err != nil {
		return err
	}
	if err := destroyCgroup(ctx, n.cgroup()); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(n.file("run")), os.RemoveAll(n.file("ipam")))
}

// restart powers the node on again, with its link up.
func (n node) restart(ctx context.Context) error {
	pids, err := cgroupProcesses(n.cgroup())
	if err != nil {
		return err
	}
	if len(pids) > 0 {
		return errors.New(n.hostname() + " is running; `stop` it first")
	}
	if err := os.MkdirAll(n.file("ipam"), 0o755); err != nil {
		return err
	}
	if err := n.heal(ctx); err != nil {
		return err
	}
	if err := n.deletePodLinks(ctx); err != nil {
		return err
	}
	if err := n.powerOn(func(error) {}); err != nil {
		return err
	}
	log := n.cluster.log(n.hostname())
	return waitFor(ctx, "containerd of "+n.hostname(), log, time.Minute, func(context.Context) error {
		if !n.poweredOn() {
			return errors.New("no answer")
		}
		return nil
	})
}
