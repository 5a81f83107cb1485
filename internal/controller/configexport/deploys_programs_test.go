package configexport

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/conclave-dev/conclave/test/harness/kubesim"
)

// This file says how the programs of TestRandomDeploys behave.

// A value is one of these kinds and a serial number, such as "late-7".
const (
	goodValue     = "good"
	crashingValue = "crash"
	lateValue     = "late"
	unreadyValue  = "unready"
	flappingValue = "flapping"
	// editedValue is what a person writes into a copy. It works.
	editedValue = "edited"
)

// An image is "v7", which works, or one of these kinds and a serial number.
const (
	// brokenImage crashes at its start.
	brokenImage = "broken"
	// migratingImage does so too, but only until migrationTime after its first start.
	migratingImage = "migrating"
	// waitingImage has an init container that waits for such a migration, and exits after initTimeout.
	waitingImage = "waiting"
	// stuckImage has an init container whose migration never ends.
	stuckImage    = "stuck"
	migrationTime = 30 * time.Second
)

// These are traits that a chart's programs have with every image and value.
const (
	// exitsByDesign ends each run with code 0 after lifetime. A StatefulSet's pods don't exit, because their back-offs
	// would keep Kubernetes from ever updating them.
	exitsByDesign = "exits-by-design"
	// stopsSlowly keeps a deleted pod for stopTime.
	stopsSlowly = "stops-slowly"
)

// These are seconds.
const (
	lateCrashTime = 25
	initTimeout   = 12
	lifetime      = 60
	stopTime      = 8
)

func kindOfValue(value string) string {
	kind, _, _ := strings.Cut(value, "-")
	return kind
}

// failsInBake reports whether pods get ready with a value, but don't stay so for a bake.
func failsInBake(value string) bool {
	return kindOfValue(value) == lateValue || kindOfValue(value) == flappingValue
}

func isBrokenImage(image string) bool {
	return kindOfValue(image) == brokenImage || kindOfValue(image) == stuckImage
}

func hasMigration(image string) bool {
	return kindOfValue(image) == migratingImage || kindOfValue(image) == waitingImage
}

func hasInitContainer(image string) bool {
	return kindOfValue(image) == waitingImage || kindOfValue(image) == stuckImage
}

// exitCodeOf gives each value its own exit code, so that one value's crashes are no known habit of the next.
func exitCodeOf(value string) int32 {
	_, serial, _ := strings.Cut(value, "-")
	number, _ := strconv.Atoi(serial)
	return int32(number + 1)
}

// programOf returns what a container does, given its image and the value that it has read.
func (r *deployRun) programOf(pod *corev1.Pod, spec *corev1.Container, c *corev1.ContainerStatus) kubesim.Program {
	image := spec.Image
	started := c.State.Running.StartedAt.Time
	r.firstStarts[image] = cmp.Or(r.firstStarts[image], started)
	isMigrating := hasMigration(image) && started.Sub(r.firstStarts[image]) < migrationTime
	switch {
	case spec.Name == "init" && (isMigrating || isBrokenImage(image)):
		return kubesim.Program{Exit: initTimeout, Code: exitCodeOf(image)}
	case spec.Name == "init":
		return kubesim.Program{Exit: 1}
	case isMigrating, isBrokenImage(image):
		return kubesim.Program{Exit: 1, Code: exitCodeOf(image)}
	}
	program := kubesim.ReadyAt(1)
	if r.traits[exitsByDesign] && pod.Labels[appsv1.ControllerRevisionHashLabelKey] == "" {
		program.Exit = lifetime
	}
	if r.traits[stopsSlowly] {
		program.Stop = stopTime
	}
	switch value := r.runs[pod.UID]; kindOfValue(value) {
	case crashingValue:
		return kubesim.Program{Exit: 1, Code: exitCodeOf(value)}
	case lateValue:
		return program.Exiting(lateCrashTime, exitCodeOf(value))
	case unreadyValue:
		program.Flips = nil
	case flappingValue:
		// The lapses are short, because Kubernetes updates a StatefulSet only while all its pods are ready.
		program.Flips = []int{0, 18, 24}
		program.Period = 30
	}
	return program
}
