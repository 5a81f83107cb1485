package memory

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// This file reads cgroups itself. The library automemlimit ignores memory.high, and reads fixed paths that tests
// can't replace.

// unlimited stands for no limit. cgroup v1 shows an even larger number for that, so min reduces it to this
// value.
const unlimited = 1 << 60

// CgroupLimit returns the lowest memory limit of this process's cgroup and its
// visible ancestors, in cgroup v1 or v2. It returns 0 if there is none. root is
// the root of the file system.
func CgroupLimit(root fs.FS) int64 {
	// A system without these files has no cgroups.
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	limit := int64(unlimited)
	for line := range strings.Lines(string(mounts)) {
		mount, isMemoryCgroup := parseMount(line)
		if !isMemoryCgroup {
			continue
		}
		group, found := ownGroup(string(groups), mount.controller)
		// With the subtree /pods, the group /pods/a is the directory a/ below the mount point.
		below, visible := strings.CutPrefix(group+"/", strings.TrimSuffix(mount.subtree, "/")+"/")
		if found && visible {
			limit = min(limit, lowestLimit(root, mount.point, below, mount.limitFiles))
		}
	}
	if limit == unlimited {
		return 0
	}
	return limit
}

// cgroupMount is a mounted cgroup file system that may hold memory limits.
type cgroupMount struct {
	// subtree is the cgroup that appears at point, the mount point. Groups outside it are not visible.
	subtree, point string
	// controller is "memory" in cgroup v1, and empty in v2.
	controller string
	limitFiles []string
}

// parseMount parses a line of /proc/self/mountinfo.
func parseMount(line string) (mount cgroupMount, isMemoryCgroup bool) {
	// proc_pid_mountinfo(5): ID parent device root point options... - type source options
	before, after, _ := strings.Cut(line, " - ")
	mountFields := strings.Fields(before)
	fsFields := strings.Fields(after)
	if len(mountFields) < 5 || len(fsFields) < 3 {
		return cgroupMount{}, false
	}
	fsType, fsOptions := fsFields[0], fsFields[2]
	switch {
	case fsType == "cgroup2":
		mount.limitFiles = []string{"memory.max", "memory.high"}
	case fsType == "cgroup" && listContains(fsOptions, "memory"):
		mount.controller = "memory"
		mount.limitFiles = []string{"memory.limit_in_bytes"}
	default:
		return cgroupMount{}, false
	}
	mount.subtree = unescape.Replace(mountFields[3])
	mount.point = unescape.Replace(mountFields[4])
	return mount, true
}

// unescape decodes a path of mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func listContains(list, name string) bool { return slices.Contains(strings.Split(list, ","), name) }

// ownGroup returns the process's group for a controller. The empty controller
// selects cgroup v2.
func ownGroup(groups, controller string) (group string, found bool) {
	for line := range strings.Lines(groups) {
		// A line of /proc/self/cgroup is ID:controllers:path, such as "4:memory:/pods/a", or "0::/pods/a" in v2.
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) == 3 && listContains(fields[1], controller) {
			return fields[2], true
		}
	}
	return "", false
}

// lowestLimit returns the lowest limit in the named files of a cgroup and its ancestors, up to the mount point.
func lowestLimit(root fs.FS, mountPoint, group string, files []string) int64 {
	limit := int64(unlimited)
	for dir := path.Join("/", group); ; dir = path.Dir(dir) {
		for _, file := range files {
			// A missing file and "max" both mean no limit.
			text, _ := fs.ReadFile(root, path.Join(".", mountPoint, dir, file))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
				limit = min(limit, n)
			}
		}
		if dir == "/" {
			return limit
		}
	}
}
