package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// These tests run in virtual time, so that a busy machine doesn't use up the check's time first.

const strictFields = "Prefer: field-warnings=strict"

// filesTxn returns a transaction that puts count files into a folder. name has a %d for the file's number.
func filesTxn(name string, count int, text string) string {
	var puts []string
	for i := range count {
		puts = append(puts, fmt.Sprintf(`{"op":"put","key":%q,"text":%q}`, fmt.Sprintf(name, i), text))
	}
	return `{"namespace":"pay","then":[` + strings.Join(puts, ",") + `]}`
}

// shareLayers pairs the files of base/ and region/, and creates channels that merge both with their own layer.
func (a *api) shareLayers(files, channels int) {
	for _, name := range []string{"base/%d.yaml", "region/%d.region.yaml"} {
		a.do(jsonPost("/v1/txn", filesTxn(name, files, "debug: true"))).want(a.t, http.StatusOK, "-")
	}
	for i := range channels {
		policy := fmt.Sprintf(`{"layers":["base/","region/","shops/%d/"]}`, i)
		a.do(jsonPut(fmt.Sprint("/v1/channels/pay/shop-", i), policy)).want(a.t, http.StatusOK, "-")
	}
}

func TestFieldCheckSaysThatTheMemberLacksMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		isFull := false
		a := newAPI(t, func(o *config.StoreOptions, _ *httpapi.Options) {
			o.Memory.Reserve = func(int64) (func(), error) {
				if isFull {
					return nil, config.ErrOverloaded
				}
				return func() {}, nil
			}
		})
		a.shareLayers(100, 30)
		isFull = true
		a.do(jsonPost("/v1/txn", filesTxn("base/%d.yaml", 100, "debug: false"), strictFields)).
			wantWarning(t, "not fully checked, because the member lacked memory")
	})
}

func TestFieldCheckSaysThatAChangeAffectsTooManyFiles(t *testing.T) {
	tier.Long(t)
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.shareLayers(200, 250)
		a.do(jsonPost("/v1/txn", filesTxn("base/%d.yaml", 200, "debug: false"), strictFields)).
			wantWarning(t, "not fully checked, because the change affects too many files")
	})
}

func TestFieldCheckCountsTheKeysOfNestedFoldersOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.shareLayers(1, 0)
		for i := range 6 {
			a.do(jsonPost("/v1/txn", filesTxn(fmt.Sprint("svc/prod/", i, "-%d"), 1000, "x"))).want(t, http.StatusOK, "-")
		}
		a.do(jsonPut("/v1/channels/pay/prod", `{"layers":["svc/common/","svc/prod/"]}`)).want(t, http.StatusOK, "-")
		// The check lists the channel's svc/prod/, and then svc/ as an overlay of base/.
		a.do(jsonPost("/v1/txn", filesTxn("svc/common/%d.yaml", 1, "a: 1"), strictFields)).wantWarning(t, "")
	})
}

func TestFieldCheckDoesNotWaitForRenders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.shareLayers(1, 1)
		if !a.handler.OccupyDocuments(2) {
			t.Fatal("OccupyDocuments(2) = false, want true")
		}
		defer a.handler.LeaveDocuments(2)
		a.do(jsonPost("/v1/txn", filesTxn("region/%d.region.yaml", 1, "debug: x"), strictFields)).
			wantWarning(t, "field /debug is a string, but overrides a boolean")
	})
}
