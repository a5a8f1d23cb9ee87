//go:build linux || windows

package runner

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/results"
)

func TestAControllerTakesTheLongestResultsOfThousandsOfOrders(t *testing.T) {
	const n = 3000
	b := newBroker(t)
	j := b.sign("", sensors(1))
	long, label := strings.Repeat("x", 256), strings.Repeat("x", 63)
	all := newOrderSet(t.TempDir(), j.ID, 1)
	all.job = job.Accepted{Header: j.Header, Work: j.Work}
	for i := range n {
		all.unreported[&order{set: all, BookOrder: &jobv1.BookOrder{
			Device: sensor(i).GetDevice(), Name: label + "." + label, State: done, Said: long, Firmware: long, Alert: long[:200], Sent: true,
		}}] = true
	}
	batch := &fleetv1.Batch{Node: ownKey.ID().String(), Stream: 1}
	for i, r := range b.orders.takeReports(all) {
		batch.Entries = append(batch.Entries, &fleetv1.Entry{Sequence: uint64(i + 1), Body: must(proto.Marshal(r.results))})
	}
	store := results.New(results.Config{File: filepath.Join(t.TempDir(), "results"), Log: slog.New(slog.DiscardHandler)})
	must(store.DeliverPolled(t.Context(), batch))
	b.equal(fmt.Sprint(len(store.Of(results.Job{ID: j.ID}))), fmt.Sprint(n))
}

func TestAnIdleStandingJobOutlastsThousandsOfLaterJobs(t *testing.T) {
	b := newBroker(t)
	j := b.sign("", scoped(&jobv1.Scope{Agentless: true, All: true}))
	b.want(b.name(j, 0, 0), running, "")
	b.end(j, 1)
	b.awaitClosed()
	b.later(2 * time.Hour)
	b.mu.Lock()
	for i := range maxFinished {
		id, now := job.ID{1, byte(i), byte(i >> 8)}, b.now()
		b.ledger.entries[id] = &entry{LedgerJob: &jobv1.LedgerJob{Id: id[:], Version: 1, Created: now.UnixMilli(), Expires: now.Add(time.Hour).UnixMilli()}}
	}
	b.mu.Unlock()
	b.want(b.name(j, 1, 0), running, "")
	b.want(b.name(j, 0, 0), done, "")
}
