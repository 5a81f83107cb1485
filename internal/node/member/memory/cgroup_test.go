package memory

import (
	"testing"
	"testing/fstest"
)

func TestCgroupLimit(t *testing.T) {
	const (
		v2          = "30 23 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
		v1          = "31 23 0:27 / /cg/memory rw - cgroup cgroup rw,memory\n"
		v1Container = "31 23 0:27 /pods/a\\134x2d /cg/memory ro master:9 - cgroup cgroup rw,cpu,memory\n"
	)
	type files = map[string]string
	for name, c := range map[string]struct {
		groups, mounts string
		files          files
		want           int64
	}{
		"no cgroups":        {},
		"v2 in a container": {"0::/\n", v2, files{"cg/memory.max": "512\n", "cg/memory.high": "max\n"}, 512},
		"v2 without limit":  {"0::/\n", v2, files{"cg/memory.max": "max\n"}, 0},
		"v2 MemoryHigh":     {"0::/a\n", v2, files{"cg/a/memory.max": "512\n", "cg/a/memory.high": "400\n"}, 400},
		"v2 lower parent": {"0::/a/b\n", v2,
			files{"cg/a/b/memory.max": "512\n", "cg/a/memory.max": "256\n", "cg/c/memory.max": "1\n"}, 256},
		"v1 beside v2": {"5:cpu:/x\n4:memory:/a\n0::/\n", v2 + v1,
			files{"cg/memory/a/memory.limit_in_bytes": "512\n"}, 512},
		"v1 without limit": {"4:memory:/\n", v1, files{"cg/memory/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
		"v1 in a container": {"4:cpu,memory:/pods/a\\x2d\n", v1Container,
			files{"cg/memory/memory.limit_in_bytes": "512\n"}, 512},
		"another's mount": {"4:cpu,memory:/pods/a\\x2db\n", v1Container,
			files{"cg/memory/memory.limit_in_bytes": "512\n"}, 0},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for path, text := range c.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := CgroupLimit(root); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
