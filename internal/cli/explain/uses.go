package explain

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/kubectl"
)

type pod struct {
	Metadata metadata
	Spec     struct {
		InitContainers, Containers []container
		Volumes                    []struct {
			Name string
			volumeSource
			Projected struct{ Sources []volumeSource }
		}
		Selector struct{ MatchLabels map[string]string }
	}
	Status struct {
		Phase                                    string
		InitContainerStatuses, ContainerStatuses []containerStatus
	}
}

type container struct {
	Name    string
	EnvFrom []struct {
		Prefix                  string
		ConfigMapRef, SecretRef *reference
	}
	Env []struct {
		Name      string
		ValueFrom struct{ ConfigMapKeyRef, SecretKeyRef *reference }
	}
	VolumeMounts []struct{ Name, MountPath, SubPath, SubPathExpr string }
}

type containerStatus struct {
	Name             string
	State, LastState struct{ Running, Terminated struct{ StartedAt time.Time } }
}

type volumeSource struct{ ConfigMap, Secret *reference }

// reference is any of the ways in which a pod names a ConfigMap or a Secret.
type reference struct {
	Name, SecretName, Key string
	Optional              bool
	Items                 []struct{ Key, Path string }
}

// use is one way in which a container reads an export's ConfigMap or Secret.
type use struct {
	export    *export
	container string
	// object is configmap/NAME or secret/NAME.
	object   string
	optional bool
	// mountPath is "" for variables. follows is set if the kubelet keeps the mounted files current.
	mountPath string
	follows   bool
	// names maps the entries that the container takes to their names in the container. If it is nil, the container
	// takes all entries, and puts prefix before their names.
	names  map[string][]string
	prefix string
	// overridden is the set of variables that the container also takes from a later source, which wins. unread lists
	// the later sources that couldn't be read.
	overridden map[string]bool
	unread     []string
}

// namesOf returns the names under which the container gets an entry.
func (u *use) namesOf(entry string) []string {
	if u.names == nil {
		return []string{u.prefix + entry}
	}
	return u.names[entry]
}

// belongsTo reports whether a pod belongs to a workload or its trial. A selector may also match other pods.
func (p *pod) belongsTo(kind, name string) bool {
	return slices.ContainsFunc(p.Metadata.OwnerReferences, func(owner struct{ Kind, Name string }) bool {
		switch {
		case kind != "Deployment":
			return owner.Kind == kind && owner.Name == name
		case p.Metadata.Labels[labelTrial] != "":
			// A trial's name has up to 40 characters of the Deployment's.
			return strings.HasPrefix(owner.Name, strings.TrimRight(fmt.Sprintf("%.40s", name), ".-")+"-trial-")
		}
		return owner.Name == name+"-"+p.Metadata.Labels["pod-template-hash"]
	})
}

// startOf returns when a container's current or last run began, or the zero time.
func (p *pod) startOf(name string) (start time.Time, isRunning bool) {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if c.Name == name {
			running := c.State.Running.StartedAt
			return cmp.Or(running, c.State.Terminated.StartedAt, c.LastState.Terminated.StartedAt), !running.IsZero()
		}
	}
	return time.Time{}, false
}

var (
	// trialCopyName matches the end of the name of a trial's copy. It has the export's name, unless that owns the trial.
	trialCopyName = regexp.MustCompile(`-trial-[0-9a-f]{8}(?:-(.+))?$`)
	// templateHash follows the export's name in the name of a pod template's copy.
	templateHash = regexp.MustCompile(`^[0-9a-f]{10}$`)
)

// newUse returns a use of whichever reference isn't nil. Its export is nil if no export writes that object.
func (k *kube) newUse(p *pod, c *container, configMap, secret *reference) (*use, *reference) {
	r := cmp.Or(configMap, secret, new(reference))
	name, kind := cmp.Or(r.Name, r.SecretName), "ConfigMap"
	if secret != nil {
		kind = "Secret"
	}
	u := &use{container: c.Name, object: strings.ToLower(kind) + "/" + name, optional: r.Optional}
	if match := trialCopyName.FindStringSubmatch(name); match != nil {
		labels := p.Metadata.Labels
		name = cmp.Or(match[1], labels[labelTrial], labels[labelFailedTrial], name)
	}
	for _, x := range k.exports {
		hash, hasPrefix := strings.CutPrefix(name, x.Metadata.Name+"-")
		isTemplateCopy := hasPrefix && x.Spec.CopyOf != "" && templateHash.MatchString(hash)
		// A fallback is only a file for the agent, which reports what it runs.
		if (name == x.Metadata.Name || isTemplateCopy) && cmp.Or(x.Spec.Target, "ConfigMap") == kind && !x.Spec.Fallback {
			u.export = x
		}
	}
	return u, r
}

// usesOf returns all uses of exports by a pod's containers.
func (k *kube) usesOf(p *pod) (uses []*use) {
	for _, c := range slices.Concat(p.Spec.Containers, p.Spec.InitContainers) {
		uses = slices.Concat(uses, k.variableUses(p, &c), k.fileUses(p, &c))
	}
	return slices.DeleteFunc(uses, func(u *use) bool { return u.export == nil })
}

// variableUses returns a container's envFrom, and then a use for each object that its env refers to.
func (k *kube) variableUses(p *pod, c *container) (uses []*use) {
	for _, from := range c.EnvFrom {
		u, _ := k.newUse(p, c, from.ConfigMapRef, from.SecretRef)
		u.prefix, u.overridden = from.Prefix, map[string]bool{}
		for _, earlier := range uses {
			if earlier.export != nil {
				earlier.noteOverrides(u, k.readObject(u.object))
			}
		}
		uses = append(uses, u)
	}
	for _, variable := range c.Env {
		for _, earlier := range uses[:len(c.EnvFrom)] {
			earlier.overridden[variable.Name] = true
		}
		u, r := k.newUse(p, c, variable.ValueFrom.ConfigMapKeyRef, variable.ValueFrom.SecretKeyRef)
		at := slices.IndexFunc(uses, func(other *use) bool { return other.names != nil && other.object == u.object })
		if at < 0 {
			at, u.names = len(uses), map[string][]string{}
			uses = append(uses, u)
		}
		uses[at].optional = uses[at].optional || u.optional
		uses[at].names[r.Key] = append(uses[at].names[r.Key], variable.Name)
	}
	return uses
}

// noteOverrides records the variables of a later envFrom, whose object is o.
func (u *use) noteOverrides(later *use, o *object) {
	if o.err != nil && !errors.Is(o.err, kubectl.ErrNotFound) {
		u.unread = append(u.unread, later.object)
	}
	for entry := range o.files {
		u.overridden[later.prefix+entry] = true
	}
}

// fileUses returns a use for each source of each volume that a container mounts.
func (k *kube) fileUses(p *pod, c *container) (uses []*use) {
	for _, mount := range c.VolumeMounts {
		var sources []volumeSource
		for _, volume := range p.Spec.Volumes {
			if volume.Name == mount.Name {
				sources = append(volume.Projected.Sources, volume.volumeSource)
			}
		}
		subPath := strings.TrimPrefix(mount.SubPath, "./")
		for _, from := range sources {
			u, r := k.newUse(p, c, from.ConfigMap, from.Secret)
			u.mountPath, u.follows = mount.MountPath, subPath == "" && mount.SubPathExpr == ""
			if subPath != "" {
				u.names = map[string][]string{subPath: {subPath}}
			}
			if len(r.Items) > 0 {
				u.names = map[string][]string{}
			}
			for _, item := range r.Items {
				if subPath == "" || strings.HasPrefix(item.Path+"/", subPath+"/") {
					u.names[item.Key] = append(u.names[item.Key], item.Path)
				}
			}
			uses = append(uses, u)
		}
	}
	return uses
}
