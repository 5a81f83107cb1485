package httpapi_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
)

const checkedPolicy = `{"prefix":"app/","checks":["smoke"]}`

// fakeRollouts is a leader that reports a fixed progress, and records the results of checks.
type fakeRollouts struct {
	progress rollout.Progress
	// beforeProgress, unless nil, runs while a member waits for the progress.
	beforeProgress func()
	results        []rollout.CheckResult
}

func (f *fakeRollouts) Progress(context.Context, uint64) (*rollout.Progress, error) {
	if f.beforeProgress != nil {
		f.beforeProgress()
	}
	return &f.progress, nil
}

func (f *fakeRollouts) Pass(_ context.Context, result rollout.CheckResult) error {
	f.results = append(f.results, result)
	return nil
}

func (a *api) keepRollouts() *fakeRollouts {
	leader := new(fakeRollouts)
	a.reconfigure(func(o *httpapi.Options) { o.Rollouts = leader })
	return leader
}

func (a *api) liveRolloutID() uint64 { return a.store.Current().Channel("pay", "live").Rollout.Start }

func checkResultOf(action string, rolloutID, step uint64, check string) request {
	return jsonPost(liveRollout,
		fmt.Sprintf(`{"action":%q,"rollout":%d,"step":%d,"check":%q}`, action, rolloutID, step, check))
}

func TestRolloutActionRefusesReplacedRollout(t *testing.T) {
	for _, action := range []string{`"promote"`, `"withdraw"`, `"fail","reason":"errors"`} {
		a := rollingOut(t)
		replaced := a.liveRolloutID()
		a.put("app/a", "3")
		a.do(jsonPost(liveRollout, startKeys)).want(t, 200, "-")
		before := a.store.Revision()

		got := a.do(rolloutOf("live", fmt.Sprintf(`%s,"rollout":%d`, action, replaced)))
		got.wantProblem(t, 409, "channel_state")
		got.wantText(t, fmt.Sprintf("its rollout is %d, not %d", a.liveRolloutID(), replaced))
		if after := a.store.Revision(); after != before {
			t.Errorf("%s: revision %d, want still %d", got.request.describe(), after, before)
		}
		a.do(rolloutOf("live", fmt.Sprintf(`%s,"rollout":%d`, action, a.liveRolloutID()))).want(t, 200, "-")
	}
}

func TestCheckResultNeedsKnownCheckAndBegunStep(t *testing.T) {
	a := rollingOut(t)
	leader := a.keepRollouts()
	a.do(jsonPut(liveChannel, checkedPolicy)).want(t, 200, "-")
	a.giveCandidate("first")
	id, before := a.liveRolloutID(), a.store.Revision()

	for _, action := range []string{"pending", "pass"} {
		a.do(checkResultOf(action, id, 1, "unknown")).wantProblem(t, 409, "channel_state")
		a.do(checkResultOf(action, id, 2, "smoke")).wantProblem(t, 409, "channel_state")
		a.do(checkResultOf(action, id-1, 1, "smoke")).wantProblem(t, 409, "channel_state")
		a.do(checkResultOf(action, id, 1, "smoke")).want(t, 200, "-")
	}
	want := []rollout.CheckResult{
		{Start: id, Step: 1, Check: "smoke", Pending: true}, {Start: id, Step: 1, Check: "smoke"},
	}
	if !slices.Equal(leader.results, want) {
		t.Errorf("the leader got the results %+v, want %+v", leader.results, want)
	}
	if after := a.store.Revision(); after != before {
		t.Errorf("revision after the results = %d, want still %d", after, before)
	}
}
