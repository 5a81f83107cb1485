package memory

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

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
		// proc_pid_mountinfo(5): ID parent device root point options... - type source options
		before, after, _ := strings.Cut(line, " - ")
		mount, system := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(system) < 3 {
			continue
		}
		controller, files := "", []string{"memory.max", "memory.high"}
		if system[0] == "cgroup" && listContains(system[2], "memory") {
			controller, files = "memory", []string{"memory.limit_in_bytes"}
		} else if system[0] != "cgroup2" {
			continue
		}
		group, found := ownGroup(string(groups), controller)
		// A mount may show only a subtree of the cgroups. mount[3] is that subtree's root, and mount[4] the
		// mount point. With the root /pods, the group /pods/a is the directory a/ below the mount point.
		below, visible := strings.CutPrefix(group+"/", strings.TrimSuffix(unescape.Replace(mount[3]), "/")+"/")
		if found && visible {
			limit = min(limit, lowestLimit(root, unescape.Replace(mount[4]), below, files))
		}
	}
	if limit == unlimited {
		return 0
	}
	return limit
}

// unescape decodes a path of mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func listContains(list, name string) bool { return slices.Contains(strings.Split(list, ","), name) }

// ownGroup returns the process's group for a controller. The empty controller
// selects cgroup v2.
func ownGroup(groups, controller string) (group string, found bool) {
	for line := range strings.Lines(groups) {
		// A line of /proc/self/cgroup is ID:controllers:path, such as "4:memory:/pods/a", or "0::/pods/a" in v2.
		if fields := strings.SplitN(strings.TrimSpace(line), ":", 3); len(fields) == 3 &&
			listContains(fields[1], controller) {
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
