package jobs

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"iter"
	"log/slog"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

// BenchmarkQueuedJobs measures the heap that 10,000 jobs take on a leader: in the
// replicated state, its audit log and the dispatcher. Each has a script of 1 KiB and
// waits for machines that are offline.
func BenchmarkQueuedJobs(b *testing.B) {
	for _, targets := range []int{1, 50} {
		b.Run(fmt.Sprint(targets, "-targets"), func(b *testing.B) {
			for b.Loop() {
				queueJobs(b, 10_000, targets)
			}
		})
	}
}

func heapMB() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapInuse) / 1e6
}

func queueJobs(b *testing.B, jobs, targets int) {
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	m, s := statetest.New(b, "acme"), state.New()
	must(s.Apply(1, m.Command(m.Founding(), 0)).Err)
	mesh, roster := s.Log().Mesh(), &fleetv1.Roster{}
	var keys []ed25519.PublicKey
	var machines []job.Machine
	for i := range targets {
		node := m.Machine(i + 1)
		keys = append(keys, node.Public())
		machines = append(machines, job.Machine{ID: node.ID()})
		roster.Machines = append(roster.Machines, &fleetv1.Machine{Id: node.ID().String(), Presence: fleetv1.Presence_PRESENCE_OFFLINE})
	}
	before := heapMB()
	for range jobs {
		j, err := job.Draft{
			Manifest: &jobv1.Manifest{
				Mesh: mesh[:], Version: 1, Expires: time.Now().Add(time.Hour).UnixMilli(), User: "root",
				Terms: &jobv1.Terms{Schedule: &jobv1.Schedule{WhenOnline: true}},
			},
			Work: &jobv1.Work{What: &jobv1.Work_Script{Script: &jobv1.Script{Text: make([]byte, 1<<10)}}}, Targets: keys,
		}.Sign(m.Founder)
		must(err)
		body, err := proto.Marshal(j.Signed)
		must(err)
		raw, err := m.Command(m.Document(s.Log(), s.Snapshot().Jobs(), document.Draft{Kind: document.Job, Name: j.ID.String(), Body: body}, m.Founder), time.Minute).Encode()
		must(err)
		c, err := command.Decode(raw)
		must(err)
		must(s.Apply(s.Revision()+1, c).Err)
	}

	members, listed := &dispatch.Members{
		Members:    job.Members{Mesh: mesh, Technicians: []job.Technician{{Key: m.Founder.Public().(ed25519.PublicKey)}}, Machines: slices.Values(machines)},
		MayRun:     func(string, identity.NodeID, string) bool { return true },
		KeyRefusal: func(string, identity.NodeID, string) string { return "" },
	}, fleet.NewRoster(roster)
	turns, log := make(chan struct{}, 2), slog.New(slog.DiscardHandler)
	d := dispatch.New(dispatch.Config{
		Jobs:    func() (uint64, iter.Seq[dispatch.Document]) { return jobsIn(s.Snapshot().Jobs()) },
		Members: func() *dispatch.Members { return members }, Roster: func() *fleet.Roster { return listed },
		Results: results.New(results.Config{File: filepath.Join(b.TempDir(), "results"), Log: log}), Zone: time.UTC, Log: log,
		Changed: func() <-chan struct{} {
			select {
			case turns <- struct{}{}:
			default:
			}
			return nil
		},
	})
	ctx, stop := context.WithCancel(b.Context())
	var leader sync.WaitGroup
	leader.Go(func() { d.Lead(ctx) })
	<-turns
	<-turns // it has looked at every job
	used := heapMB() - before
	stop()
	leader.Wait()
	b.ReportMetric(used, "heap-MB")
	b.ReportMetric(float64(s.Snapshot().Jobs().Size())/1e6, "snapshot-MB")
	if 2*used >= 200 { // the collector lets the heap double
		b.Errorf("%d jobs take %.0f MB", jobs, used)
	}
}
