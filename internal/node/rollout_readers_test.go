package node

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestEveryMemberListsTheReadersOfAllMembers(t *testing.T) {
	c := newTestCluster(t)
	for i := range 3 {
		c.start(i)
		defer c.stop(i)
	}
	report := func(i int) {
		c.await(i, 0, "/v1/keys/pay", http.StatusOK, "")
		store, err := client.New(client.Options{Endpoints: []string{"http://" + c.at(i, 0)}})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		o := client.RenderOptions{Reader: fmt.Sprint("at-", i), Optional: client.Optional(client.AnyName)}
		if _, err := store.Render(t.Context(), "pay", o); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 3 {
		report(i)
	}
	for i := range 3 {
		c.await(i, 0, "/v1/readers/pay", http.StatusOK, `"applying":3`)
		c.await(i, 0, "/v1/readers/pay", http.StatusOK, `"complete":false`)
	}
}
