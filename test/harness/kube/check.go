package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// diskNeeded is the disk space that three nodes need in stateRoot, including some images.
const diskNeeded = 2 << 30

// doctor checks that the host can run a cluster. Its error lists the missing requirements.
func doctor(ctx context.Context) error {
	if os.Geteuid() != 0 {
		// The other checks would only fail for the same reason.
		return errors.New("not root: namespaces, mounts and cgroups need it; run this with sudo")
	}
	return errors.Join(
		checkPrograms(),
		checkCgroups(),
		checkKernel(),
		checkDisk(),
		checkNetwork(ctx),
	)
}

// checkRoot returns an error unless the process runs as root.
func checkRoot() error {
	if os.Geteuid() != 0 {
		return errors.New("not root: namespaces need it; run this with sudo")
	}
	return nil
}

// checkPrograms checks that the required system programs are in the PATH. Some are in sbin, which even root's
// PATH may lack.
func checkPrograms() error {
	var errs []error
	for _, needed := range []struct{ program, packaged string }{
		{"containerd", "containerd"},
		{"runc", "runc"},
		{"ip", "iproute2"},
		{"nft", "nftables"}, // for kube-proxy
		{"mount", "mount"},  // for the kubelet
		{"umount", "mount"},
	} {
		_, err := findProgram(needed.program, needed.packaged)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// findProgram returns the absolute path of a program in the PATH. Its error names the program's Debian package.
func findProgram(program, packaged string) (string, error) {
	found, err := exec.LookPath(program)
	if err != nil {
		return "", fmt.Errorf("%s is missing; apt-get install %s", program, packaged)
	}
	return filepath.Abs(found)
}

// checkCgroups checks that the required hierarchies are mounted, and that a cgroup can be created in each.
func checkCgroups() error {
	roots, err := hierarchies()
	if err != nil {
		return err
	}
	if !isUnified() {
		for _, controller := range []string{"cpu", "cpuacct", "cpuset", "memory", "pids"} {
			if !hasController(roots, controller) {
				return fmt.Errorf("cgroup hierarchy %q is not mounted below %s", controller, unifiedRoot)
			}
		}
	}
	for _, root := range roots {
		group, err := os.MkdirTemp(root, "kube-doctor-")
		if err != nil {
			return fmt.Errorf("cgroups cannot be made (in a container that is not privileged?): %w", err)
		}
		if err := os.Remove(group); err != nil {
			return err
		}
	}
	return nil
}

// hasController reports whether a cgroup v1 controller is mounted at one of the roots. Several controllers can share
// a mount point, such as "cpu,cpuacct".
func hasController(roots []string, controller string) bool {
	for _, root := range roots {
		mounted := strings.Split(filepath.Base(root), ",")
		if slices.Contains(mounted, controller) {
			return true
		}
	}
	return false
}

// checkKernel checks that the kernel has overlayfs, which container images need.
func checkKernel() error {
	filesystems, err := os.ReadFile("/proc/filesystems")
	if err != nil {
		return err
	}
	if !strings.Contains(string(filesystems), "\toverlay\n") {
		return errors.New("the kernel has no overlay file system; modprobe overlay")
	}
	return nil
}

// checkDisk checks the free space of stateRoot, or of its nearest existing parent.
func checkDisk() error {
	dir := stateRoot
	for dir != "/" {
		if _, err := os.Stat(dir); err == nil {
			break
		}
		dir = filepath.Dir(dir)
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("free space of %s: %w", dir, err)
	}
	if free := disk.Bavail * uint64(disk.Bsize); free < diskNeeded {
		return fmt.Errorf("%s has %d MiB free; a cluster needs about %d MiB in %s", dir, free>>20, diskNeeded>>20, stateRoot)
	}
	return nil
}

// checkNetwork checks that the kernel supports bridges, veth pairs and nftables NAT. The only reliable test is
// to create them, which it does in a temporary network namespace.
func checkNetwork(ctx context.Context) (err error) {
	if checkPrograms() != nil {
		return nil // doctor already reports the missing programs.
	}
	name := fmt.Sprintf("kube-doctor-%d", os.Getpid())
	if err := addNetns(ctx, name); err != nil {
		return fmt.Errorf("network namespaces do not work: %w", err)
	}
	defer func() { err = errors.Join(err, deleteNetns(context.WithoutCancel(ctx), name)) }()
	for _, feature := range []struct{ what, command string }{
		{"bridge", "link add br0 type bridge"},
		{"veth", "link add veth0 type veth peer name veth1"},
	} {
		if err := ip(ctx, name, feature.command); err != nil {
			return fmt.Errorf("%s interfaces do not work (if the kernel lacks them: modprobe %s): %w",
				feature.what, feature.what, err)
		}
	}
	return inNetns(name, func() error {
		nft := exec.CommandContext(ctx, "nft", "--file", "-")
		nft.Stdin = strings.NewReader("add table ip doctor\nadd chain ip doctor nat { type nat hook prerouting priority dstnat; }\n")
		if out, err := nft.CombinedOutput(); err != nil {
			return fmt.Errorf("nftables do not work (if the kernel lacks them: modprobe nf_tables nft_chain_nat): %w: %s", err, out)
		}
		return nil
	})
}
