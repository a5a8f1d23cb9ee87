package dispatch_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/fleet/job/results"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// BenchmarkStandingJob works out the progress of a job that has reached all sensors, as the
// leader does at each pass, and a controller for each question about it.
func BenchmarkStandingJob(b *testing.B) {
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	j, err := job.Draft{
		Manifest: &jobv1.Manifest{Mesh: make([]byte, len(identity.MeshID{})), Version: 1, User: "root", Scope: &jobv1.Scope{Agentless: true, All: true}},
		Work:     &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: job.SensorSet}}},
	}.Sign(keyOf("ann"))
	must(err)
	body, err := proto.Marshal(j.Signed)
	must(err)
	documents := []dispatch.Document{{Name: j.ID.String(), Signer: j.GetAuthor(), Job: dispatch.Part{Time: time.Now(), Body: body}}}
	poller, log := &machine{id: nodeOf("poller")}, slog.New(slog.DiscardHandler)
	members := &dispatch.Members{Known: map[[32]byte]string{[32]byte(j.GetAuthor()): "ann"}}
	members.Machines = slices.Values([]job.Machine{{ID: poller.id}})
	roster := fleet.NewRoster(&fleetv1.Roster{Readers: []*fleetv1.Reader{{Name: "ann", Admin: true}}})
	for _, n := range []int{10_000, 100_000} {
		all := sensors(n, poller)
		store := results.New(results.Config{File: filepath.Join(b.TempDir(), "results"), Log: log})
		var notes []results.Note
		for _, p := range all {
			notes = append(notes, results.Note{Key: results.Key{Job: j.ID, Node: job.TargetOf(p), Version: 1}, Result: &jobv1.Result{State: jobv1.State_STATE_DONE, Polled: p}})
		}
		must(store.Note(notes))
		s := dispatch.Service{Dispatcher: dispatch.New(dispatch.Config{
			Jobs:    func() (uint64, iter.Seq[dispatch.Document]) { return 1, slices.Values(documents) },
			Members: func() *dispatch.Members { return members }, Roster: func() *fleet.Roster { return roster }, Results: store, Zone: time.UTC, Log: log,
			Confirmed: func(context.Context) bool { return true },
			Devices:   func(context.Context, *jobv1.Work, *jobv1.Scope) ([]*jobv1.Polled, error) { return all, nil },
		})}
		_, h := rpc.Service(jobv1connect.RegisterJobStoreServiceHandler).Handler(s)
		client := jobv1connect.NewJobStoreServiceClient(rpc.Client(handler(func(*http.Request) http.Handler { return h }), "http://controller"))
		b.Run(fmt.Sprint("get/", n), func(b *testing.B) {
			for b.Loop() {
				got, err := client.Get(b.Context(), &jobv1.GetJobRequest{Job: j.ID.String(), Limit: 100})
				must(err)
				if int(got.GetMore()) != n-100 {
					b.Fatalf("%d more", got.GetMore())
				}
			}
		})
		b.Run(fmt.Sprint("list/", n), func(b *testing.B) {
			for b.Loop() {
				_, err := client.List(b.Context(), &jobv1.ListJobsRequest{})
				must(err)
			}
		})
		b.Run(fmt.Sprint("list-of-a-sensor/", n), func(b *testing.B) {
			for b.Loop() {
				_, err := client.List(b.Context(), &jobv1.ListJobsRequest{Device: all[7].GetDevice()})
				must(err)
			}
		})
	}
}
