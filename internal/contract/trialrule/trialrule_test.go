package trialrule

import "testing"

func TestWhyNoTrial(t *testing.T) {
	writer := func(replicas int, maxUnavailable string, modes ...string) Workload {
		pvcs := []PVC{{Name: "data", AccessModes: modes, IsWritten: true}}
		return Workload{Kind: "Deployment", Replicas: replicas, MaxUnavailable: maxUnavailable, PVCs: pvcs}
	}
	reader := writer(1, "1", "ReadWriteOnce")
	reader.PVCs[0].IsWritten = false
	for _, test := range []struct {
		workload Workload
		want     Cause
	}{
		{Workload{Kind: "DaemonSet"}, NoDeployment},
		{Workload{Kind: "Deployment", Strategy: "Recreate"}, Recreate},
		{Workload{Kind: "Deployment", MaxSurge: "0%"}, NoSurge},
		{Workload{Kind: "Deployment", MaxSurge: "1%"}, None},
		{writer(2, "", "ReadWriteOncePod"), SinglePodPVC},
		{writer(1, "", "ReadWriteOnce"), SingleNodePVC},
		{writer(1, "", "ReadWriteOnce", "ReadWriteMany"), None},
		{writer(2, "1", "ReadWriteOnce"), None},
		{writer(1, "1", "ReadWriteMany"), LockedPVC},
		{writer(1, "100%"), LockedPVC},
		{writer(1, "99%", "ReadWriteMany"), None},
		{writer(1, "0", "ReadWriteMany"), None},
		{reader, None},
	} {
		got := WhyNoTrial(test.workload)
		if got.Cause != test.want || (got.String() == "") != (test.want == None) {
			t.Errorf("WhyNoTrial(%+v) = %d %q, want cause %d", test.workload, got.Cause, got, test.want)
		}
	}
}
