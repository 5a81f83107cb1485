package client_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestCopyDetectsEveryChangedOrMissingByte(t *testing.T) {
	source := client.RenderOptions{Prefix: "a/", Overlays: client.Overlay("b/")}.Source("pay")
	saved := client.NewCopy(source, "c1", &client.Document{Revision: 7, Keys: []int{1, 0}, Bytes: []byte("x\n\xff\n")})
	data, _ := saved.Encode()
	if got, err := client.DecodeCopy(data); err != nil || !reflect.DeepEqual(got, saved) {
		t.Fatalf("got %+v, %v; want %+v", got, err, saved)
	}
	for i := range data {
		changed := slices.Clone(data)
		changed[i] ^= 1
		for _, damaged := range [][]byte{changed, data[:i]} {
			if _, err := client.DecodeCopy(damaged); err == nil {
				t.Fatalf("accepted %q", damaged)
			}
		}
	}
}
