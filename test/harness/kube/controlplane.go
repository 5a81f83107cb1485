package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// startControlPlane starts etcd, the API server and kube's own services. It calls onExit if one exits.
func (c *cluster) startControlPlane(onExit func(error)) error {
	if err := makeCgroup(c.controlPlaneCgroup()); err != nil {
		return err
	}
	raiseCPUWeight(c.name)
	if err := c.startServices(onExit); err != nil {
		return err
	}
	if err := c.startProgram("etcd", c.etcdArgs(), nil, onExit); err != nil {
		return err
	}
	return c.startProgram("kube-apiserver", c.apiserverArgs(), nil, onExit)
}

// stopAPI kills the API server. etcd, the controllers and the nodes keep running.
func (c *cluster) stopAPI(ctx context.Context) error {
	return waitFor(ctx, "API server", c.log("kube-apiserver"), stepTimeout, func(context.Context) error {
		pids, err := c.apiProcesses()
		if err != nil || len(pids) == 0 {
			return err
		}
		for _, pid := range pids {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
				return fmt.Errorf("kill process %d: %w", pid, err)
			}
		}
		return errors.New("still running after SIGKILL")
	})
}

// startAPI restarts the API server after stopAPI, and waits until it is ready.
func (c *cluster) startAPI(ctx context.Context) error {
	pids, err := c.apiProcesses()
	if err != nil {
		return err
	}
	if len(pids) > 0 {
		return errors.New("the API server is running; `stop-api` first")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := c.startProgram("kube-apiserver", c.apiserverArgs(), nil, cancel); err != nil {
		return err
	}
	api, err := c.newAPIClient()
	if err != nil {
		return err
	}
	return c.awaitAPI(ctx, api)
}

// awaitAPI waits until the API server is ready.
func (c *cluster) awaitAPI(ctx context.Context, api *apiClient) error {
	return waitFor(ctx, "API server", c.log("kube-apiserver"), stepTimeout, func(ctx context.Context) error {
		return api.get(ctx, "/readyz", nil)
	})
}

// apiProcesses returns the API server's PID, or an empty list if it isn't running.
func (c *cluster) apiProcesses() ([]int, error) {
	pids, err := cgroupProcesses(c.controlPlaneCgroup())
	if err != nil {
		return nil, err
	}
	var found []int
	for _, pid := range pids {
		name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if err == nil && strings.TrimSpace(string(name)) == "kube-apiserver" {
			found = append(found, pid)
		}
	}
	return found, nil
}

// startControllers starts the controller manager and the scheduler. Each has one instance, so leader election is
// off.
func (c *cluster) startControllers(onExit func(error)) error {
	// The default client rate limit doubles the first seconds of startup.
	common := []string{
		"--kubeconfig=" + c.kubeconfig(), "--leader-elect=false",
		"--kube-api-qps=500", "--kube-api-burst=1000",
	}
	volumes := []string{c.path("volumes") + ":" + provisionerDir}
	if err := c.startProgram("kube-controller-manager", append(c.controllerManagerArgs(), common...),
		volumes, onExit); err != nil {
		return err
	}
	return c.startProgram("kube-scheduler", common, nil, onExit)
}

// startProgram starts a daemon of the control plane. binds holds its private bind mounts, as FROM:TO.
func (c *cluster) startProgram(name string, args, binds []string, onExit func(error)) error {
	return c.launch(processSpec{
		group: c.controlPlaneCgroup(),
		netns: c.controlPlaneNetns(),
		binds: binds,
		log:   c.log(name),
		argv:  append([]string{c.program(name)}, args...),
	}, onExit)
}

func (c *cluster) etcdArgs() []string {
	return []string{
		"--data-dir=" + c.path("etcd"), "--log-level=warn",
		"--unsafe-no-fsync", // The control plane is never powered off.
		"--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379",
		"--listen-peer-urls=http://127.0.0.1:2380",
	}
}

func (c *cluster) apiserverArgs() []string {
	const issuer = "https://kubernetes.default.svc." + clusterDomain
	evictSeconds := fmt.Sprint(int(c.EvictAfter.Seconds()))
	return []string{
		"--etcd-servers=http://127.0.0.1:2379",
		"--advertise-address=" + controlPlaneIP, "--service-cluster-ip-range=" + serviceRange,
		"--allow-privileged", "--authorization-mode=RBAC",
		"--tls-cert-file=" + c.path("pki", "api.crt"), "--tls-private-key-file=" + c.path("pki", "api.key"),
		"--client-ca-file=" + c.path("pki", "ca.crt"), "--token-auth-file=" + c.path("pki", "tokens.csv"),
		"--service-account-issuer=" + issuer, "--service-account-jwks-uri=" + issuer + "/openid/v1/jwks",
		"--service-account-key-file=" + c.path("pki", "sa.pub"),
		"--service-account-signing-key-file=" + c.path("pki", "sa.key"),
		"--kubelet-preferred-address-types=InternalIP", // Node names don't resolve.
		"--enable-aggregator-routing=true",             // Route to pod IPs: the control plane has no kube-proxy.
		"--default-not-ready-toleration-seconds=" + evictSeconds,
		"--default-unreachable-toleration-seconds=" + evictSeconds,
	}
}

// controllerManagerArgs returns the controller manager's flags. They make it detect a lost node within 8 s
// instead of 50 s, which works because kubelets report every 2 s (files/kubelet.yaml).
func (c *cluster) controllerManagerArgs() []string {
	return []string{
		"--service-account-private-key-file=" + c.path("pki", "sa.key"),
		"--root-ca-file=" + c.path("pki", "ca.crt"),
		"--cluster-signing-cert-file=" + c.path("pki", "ca.crt"),
		"--cluster-signing-key-file=" + c.path("pki", "ca.key"),
		"--enable-hostpath-provisioner=true",
		"--node-monitor-period=1s", "--node-monitor-grace-period=8s",
	}
}

// apply runs kubectl apply with a manifest.
func (c *cluster) apply(ctx context.Context, manifest []byte) error {
	return inNetns(c.controlPlaneNetns(), func() error { // A child process inherits the thread's namespace.
		cmd := exec.CommandContext(ctx, c.program("kubectl"),
			"apply", "--filename=-", "--cache-dir="+c.path("kubectl-cache"))
		cmd.Env = c.daemonEnv()
		cmd.Stdin = bytes.NewReader(manifest)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("kubectl apply: %w: %s", err, out)
		}
		return nil
	})
}
