//go:build linux

package process

import (
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// faultTests are the tests of kills, power cuts, damage and recovery that also hold with encryption.
var faultTests = []func(*testing.T){
	TestAccessWithdrawnWhileMembersAreKilled,
	TestAgentKilledAtEveryStep,
	TestBackupKilledBeforeItsReadBackIsNotListed,
	TestBackupRestoreIsAllOrNothingWhenTheNodeIsKilled,
	TestBackupsHoldEveryWriteWhileMembersAreKilled,
	TestDamagedFilesLoseNothing,
	TestFullDisksRefuseWritesAndRecover,
	TestKilledAtEachStepOfAKeyRotationLosesNothing,
	TestKilledAtNamedPointsLosesNothing,
	TestKilledLeaderIsReplaced,
	TestKilledLeaderIsReplacedBesideASlowDisk,
	TestKilledMembersLoseNothing,
	TestKilledWhileALargeWriteBeginsASegmentLosesNothing,
	TestKilledWhileItFormsAClusterStillForms,
	TestPowerCutFindsANodeThatDoesNotSync,
	TestPowerCutOnBtrfsLosesNothing,
	TestPowerCutOnExt4LosesNothing,
	TestPowerCutOnXFSLosesNothing,
	TestRecoveryAtTheStartIsFinishedHoweverOftenItIsKilled,
	TestRetriesPastKilledLeadersAreDoneOnce,
	TestSurvivorOfALostMajorityIsRecoveredAndGrowsAgain,
	TestWatchersOfKilledMembersMissNothing,
}

// TestFaultsLoseNothingWithEncryption runs each fault test again with -encrypted, in its usual size.
func TestFaultsLoseNothingWithEncryption(t *testing.T) {
	tier.Release(t)
	for _, test := range faultTests {
		name := nameOfTest(test)
		t.Run(name, func(t *testing.T) {
			again := commandOfTest(name)
			again.Args = append(again.Args, "-encrypted", "-test.short=false")
			again.Env = append(again.Env, tier.Variable+"=")
			adoptResult(t, name, again)
		})
	}
}

func nameOfTest(test func(*testing.T)) string {
	qualified := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
	return qualified[strings.LastIndex(qualified, ".")+1:]
}
