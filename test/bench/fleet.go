package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"
)

// fleet is readers that accept gzip and long-poll one rendered prefix of 2,000 keys.
type fleet struct {
	readers int
	// asValue makes them wait on one value that is as large as the compressed document.
	asValue bool
}

// fleetRun is the state of a fleet on one cluster.
type fleetRun struct {
	fleet
	cluster *conclaveCluster
	writer  *httpClient
	clients []client
	pairs   []pair
	doc     document
	served  *tally
}

// run makes one change for each planned second. Last is their median, and the counts their maximum.
func (f fleet) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	r := &fleetRun{fleet: f, cluster: d.(*conclaveCluster), pairs: sample(2000), served: newTally()}
	member, err := d.leader(ctx)
	if err != nil {
		return m, err
	}
	r.writer = newHTTPClient("http://" + r.cluster.http[member])
	defer r.writer.close()
	r.writer.gzip = true
	if err := store(ctx, r.writer, r.pairs); err != nil {
		return m, err
	}
	if r.doc, err = r.writer.render(ctx, r.pairs); err == nil && f.asValue {
		r.doc, err = r.writer.putDocument(ctx, r.doc.body)
	}
	if err != nil {
		return m, err
	}
	if r.clients, err = connectAll(d, f.readers, -1); err != nil {
		return m, err
	}
	defer closeAll(r.clients)
	var changes series
	for range int(math.Ceil(p.long.Seconds())) {
		one, err := r.change(ctx)
		if err != nil {
			return m, err
		}
		changes.Rounds = append(changes.Rounds, one)
	}
	m = r.served.summary()
	for _, one := range changes.Rounds {
		m.Took, m.Renders, m.Compressions = m.Took+one.Last, max(m.Renders, one.Renders), max(m.Compressions, one.Compressions)
	}
	m.Last = middle(&changes, func(m measurement) time.Duration { return m.Last })
	m.Resident, err = d.processes().resident()
	return m, err
}

// change writes one key while all readers wait. It verifies the replies after the last has arrived.
func (r *fleetRun) change(ctx context.Context) (m measurement, err error) {
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithTimeout(ctx, 2*opLimit)
	defer cancel()
	path, tag := renderPath+"&wait=5m", r.doc.tag
	if r.asValue {
		path = valuePath + "?wait=5m"
	}
	arrived, errs := make([]time.Time, r.readers), make([]error, r.readers)
	for i, reader := range r.clients {
		c := reader.(*httpClient)
		c.gzip = true
		c.body.Reset()
		c.body.Write(make([]byte, len(r.doc.body)+2*bytes.MinRead)) // allocate before the clock starts
		waiting.Go(func() {
			_, errs[i] = c.do(ctx, http.MethodGet, c.base+path, "", nil, tag)
			arrived[i] = time.Now()
		})
	}
	before, err := r.awaitReaders(ctx)
	if err != nil {
		return m, err
	}
	began := time.Now()
	if err := r.write(ctx); err != nil {
		return m, err
	}
	waiting.Wait()
	after, err := r.cluster.scrape(ctx)
	if err == nil && !r.asValue {
		r.doc, err = r.writer.render(ctx, r.pairs)
	}
	for i, c := range r.clients {
		if errs[i] == nil && bytes.Equal(c.(*httpClient).body.Bytes(), r.doc.body) {
			r.served.note(arrived[i].Sub(began))
		} else {
			r.served.fail(errors.Join(errors.New("a reader did not get the new document"), errs[i]))
		}
	}
	m.Last = slices.MaxFunc(arrived, time.Time.Compare).Sub(began)
	m.Renders, m.Compressions = after.mostAdded(rendersMetric, before), after.mostAdded(compressionsMetric, before)
	return m, err
}

// awaitReaders returns the nodes' metrics once they show that every reader waits.
func (r *fleetRun) awaitReaders(ctx context.Context) (now metrics, err error) {
	err = await(ctx, 2*opLimit, "readers", func(ctx context.Context) (err error) {
		time.Sleep(100 * time.Millisecond) // a scrape costs the nodes CPU
		if now, err = r.cluster.scrape(ctx); err != nil {
			return err
		}
		if waiting := now.sum("conclave_http_watches") - now.sum("conclave_http_requests"); waiting != float64(r.readers) {
			return fmt.Errorf("%.0f of %d wait", waiting, r.readers)
		}
		return nil
	})
	return now, err
}

func (r *fleetRun) write(ctx context.Context) (err error) {
	if r.asValue {
		r.doc, err = r.writer.putDocument(ctx, append(r.doc.body, '0'))
		return err
	}
	r.pairs[0].Text += "0"
	return r.writer.put(ctx, r.pairs[0].Key, []byte(r.pairs[0].Text))
}
