package configchannel

import (
	"errors"
	"testing"

	store "github.com/conclave-dev/conclave/pkg/client"
)

func TestShortfallOfRefusal(t *testing.T) {
	const detailOfLastRelease = "quota exceeded; the release needs 7 more bytes, " +
		"and deleting the operator's unused releases would free 5. Delete keys or releases."
	figures := store.Shortfall{MissingBytes: 7, UnusedBytes: 5}
	for refusal, want := range map[error]store.Shortfall{
		&store.Error{Detail: "other words", Shortfall: figures}: figures,
		&store.Error{Detail: detailOfLastRelease}:               figures,
		&store.Error{Detail: "quota exceeded"}:                  {},
		errors.New("no response"):                               {},
	} {
		if got := shortfallOf(refusal); got != want {
			t.Errorf("shortfallOf(%v) = %+v, want %+v", refusal, got, want)
		}
	}
}
