package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
)

func TestFollowReportsEachVerdict(t *testing.T) {
	c := realServer(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	putAndWait := func(value string) (int, error) {
		revision, err := c.Put(ctx, "pay", "app/mode", []byte(value), client.PutOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return c.WaitReaders(ctx, "pay", client.WaitReadersOptions{Prefix: "app/", Revision: revision, AtLeast: 2})
	}
	following, stop := context.WithCancel(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer stop()
	for _, name := range []string{"lenient", "strict"} {
		readers.Go(func() {
			o := client.FollowOptions{RenderOptions: client.RenderOptions{Prefix: "app/", Reader: name}}
			o.Optional = client.Optional("app/") // The readers may start before its first key.
			err := c.Follow(following, "pay", o, func(_ context.Context, d *client.Document) error {
				if name == "strict" && strings.Contains(string(d.Bytes), "bad") {
					return errors.New("bad mode")
				}
				return nil
			})
			if !errors.Is(err, context.Canceled) {
				t.Errorf("Follow returned %v", err)
			}
		})
	}
	if n, err := putAndWait("good"); n != 2 || err != nil {
		t.Fatalf("a good value: %d readers, %v", n, err)
	}
	if _, err := putAndWait("bad"); err == nil || err.Error() != "revision 2 was rejected by strict (rejected: check)" {
		t.Fatalf("a bad value: %v", err)
	}
	if n, err := putAndWait("corrected"); n != 2 || err != nil {
		t.Fatalf("its correction: %d readers, %v", n, err)
	}
	stop()
	readers.Wait()
	if page, err := c.Readers(ctx, "pay", client.ReadersOptions{}); err != nil || page.Counts[client.ReaderLeaving] != 2 {
		t.Errorf("after the stop: %+v, %v", page, err)
	}
}

func TestFollowReportsAPanic(t *testing.T) {
	c := realServer(t)
	defer func() {
		cause := recover()
		page, err := c.Readers(t.Context(), "pay", client.ReadersOptions{})
		if cause != "boom" || err != nil || len(page.Readers) != 1 || page.Readers[0].Reason != client.ReasonCrash {
			t.Errorf("panic %v, readers %+v, %v", cause, page, err)
		}
	}()
	o := client.FollowOptions{RenderOptions: client.RenderOptions{Reader: "a", Optional: client.Optional("*")}}
	t.Error(c.Follow(t.Context(), "pay", o, func(context.Context, *client.Document) error { panic("boom") }))
}

// followFixture runs Follow behind a proxy that can fail, and gives the test a client without that proxy.
type followFixture struct {
	t     *testing.T
	admin *client.Client
	// refused counts the requests that failed while down was set.
	down    atomic.Bool
	refused atomic.Int32
	// log may be read after stop has returned.
	log      strings.Builder
	follower *client.Client
	stop     func()
}

func newFollowFixture(t *testing.T) *followFixture {
	f := &followFixture{t: t}
	endpoint := realURL(t)
	target, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(502) }
	proxyURL := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if f.down.Load() {
			f.refused.Add(1)
			w.WriteHeader(502)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	newClient := func(endpoint string) *client.Client {
		c, err := client.New(client.Options{Endpoints: []string{endpoint}, Attempts: 1, PauseMax: time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	f.admin = newClient(endpoint)
	f.follower = newClient(proxyURL)
	return f
}

// follow follows app/ with the overlay prod/, which causes a warning while it has no keys.
func (f *followFixture) follow(apply func(*client.Document) error) {
	ctx, cancel := context.WithCancel(f.t.Context())
	o := client.FollowOptions{
		RenderOptions: client.RenderOptions{
			Prefix: "app/", Overlays: client.Overlay("prod/"), Optional: client.Optional(client.AnyName), Reader: "a",
		},
		Logger: slog.New(slog.NewTextHandler(&f.log, nil)),
	}
	var following sync.WaitGroup
	following.Go(func() {
		err := f.follower.Follow(ctx, "pay", o, func(_ context.Context, d *client.Document) error { return apply(d) })
		if !errors.Is(err, context.Canceled) {
			f.t.Errorf("Follow = %v, want context.Canceled", err)
		}
	})
	f.stop = func() {
		cancel()
		following.Wait()
	}
	f.t.Cleanup(f.stop)
}

func (f *followFixture) put(value string) uint64 {
	f.t.Helper()
	revision, err := f.admin.Put(f.t.Context(), "pay", "app/mode", []byte(value), client.PutOptions{})
	if err != nil {
		f.t.Fatal(err)
	}
	return revision
}

func (f *followFixture) awaitState(state client.ReaderState, revision uint64) {
	f.t.Helper()
	harness.Await(f.t, "the reader's report", func() error {
		page, err := f.admin.Readers(f.t.Context(), "pay", client.ReadersOptions{State: state})
		if err == nil && (len(page.Readers) != 1 || page.Readers[0].Revision != revision) {
			return fmt.Errorf("Readers = %+v, want one that is %s at revision %d", page, state, revision)
		}
		return err
	})
}

func (f *followFixture) checkLogged(text string, want int) {
	f.t.Helper()
	if got := strings.Count(f.log.String(), text); got != want {
		f.t.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, &f.log)
	}
}

func TestFollowRetriesApplyUntilItsFirstSuccess(t *testing.T) {
	for _, failures := range []int{1, 2, 20} {
		t.Run(fmt.Sprint(failures, " failures"), func(t *testing.T) {
			f := newFollowFixture(t)
			revision := f.put("good")
			var got []string
			f.follow(func(d *client.Document) error {
				text := strings.TrimSpace(string(d.Bytes))
				got = append(got, text)
				clear(d.Bytes) // The retry must not see this.
				if len(got) <= failures || strings.Contains(text, "bad") {
					return errors.New("it failed")
				}
				return nil
			})
			f.awaitState(client.ReaderAccepted, revision)
			f.awaitState(client.ReaderRejected, f.put("bad"))
			f.awaitState(client.ReaderAccepted, f.put("fixed"))
			f.stop()

			want := append(slices.Repeat([]string{`{"mode":"good"}`}, failures+1), `{"mode":"bad"}`, `{"mode":"fixed"}`)
			if !slices.Equal(got, want) {
				t.Errorf("apply got %q, want %q", got, want)
			}
			f.checkLogged("msg=rejected", failures+1)
			f.checkLogged("render warning", 1)
		})
	}
}

func TestFollowRetriesApplyDuringAnOutage(t *testing.T) {
	f := newFollowFixture(t)
	revision := f.put("good")
	var applied atomic.Bool
	f.follow(func(*client.Document) error {
		if f.refused.Load() < 3 {
			f.down.Store(true)
			return errors.New("no database")
		}
		applied.Store(true)
		return nil
	})
	harness.Until(t, "apply succeeds while reads fail", applied.Load)
	f.down.Store(false)
	f.awaitState(client.ReaderAccepted, revision)
	f.awaitState(client.ReaderAccepted, f.put("better"))
	f.stop()
	f.checkLogged("reads work again", 1)
}

func TestFollowReplacesAFirstDocumentThatFails(t *testing.T) {
	f := newFollowFixture(t)
	revision := f.put("bad")
	f.follow(func(d *client.Document) error {
		if strings.Contains(string(d.Bytes), "bad") {
			return errors.New("bad mode")
		}
		return nil
	})
	f.awaitState(client.ReaderRejected, revision)
	f.awaitState(client.ReaderAccepted, f.put("fixed"))
	f.stop()
	f.checkLogged("reads work again", 0)
}
