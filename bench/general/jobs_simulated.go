package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/feature/jobs/direct"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/peertls"
)

// simulatedHandshake stands in for finding a path and opening a tunnel.
const simulatedHandshake = 200 * time.Millisecond

// simulatedDevice checks a job as a machine does, notes it on disk and runs it.
type simulatedDevice struct {
	jobv1connect.UnimplementedRunnerServiceHandler
	plan    job.Plan
	ledger  string
	address string
}

func (d *simulatedDevice) Submit(ctx context.Context, req *jobv1.SubmitRequest, out jobv1connect.RunnerServiceSubmitServerStream) error {
	accepted, err := d.plan.Accept(req.GetAssignment())
	if err != nil || !accepted.MayFollow(req.GetFollowProof(), d.plan.Self.ID) {
		return fmt.Errorf("the job is refused: %w", err)
	}
	f, err := os.Create(d.ledger)
	if err != nil {
		return err
	}
	_, err = f.Write(accepted.ID[:])
	if err := errors.Join(err, f.Sync(), f.Close(), out.Send(&jobv1.RunUpdate{Result: &jobv1.Result{State: jobv1.State_STATE_RUNNING}})); err != nil {
		return err
	}
	argv := accepted.Work.GetCommand().GetArgv()
	printed, err := exec.CommandContext(ctx, argv[0], argv[1:]...).Output()
	if err != nil {
		return err
	}
	return out.Send(&jobv1.RunUpdate{Stdout: printed, Result: &jobv1.Result{State: jobv1.State_STATE_DONE, Exit: new(int32)}})
}

func (d *simulatedDevice) connect(ctx context.Context) (jobv1connect.RunnerServiceClient, func(), error) {
	select {
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	case <-time.After(simulatedHandshake):
	}
	c, done := client.NewRunner(func(ctx context.Context) (net.Conn, error) { return (&net.Dialer{}).DialContext(ctx, "tcp", d.address) })
	return c, done, nil
}

func onSimulatedDevices(ctx context.Context, r *run, out *report) error {
	keys := make([]ed25519.PublicKey, 1000)
	if r.quick {
		keys = keys[:20]
	}
	author, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var running errgroup.Group
	defer func() {
		stop()
		_ = running.Wait()
	}()
	table := direct.NewTable(filepath.Join(r.dir, "direct-jobs"), slog.New(slog.DiscardHandler))
	devices := map[identity.NodeID]*simulatedDevice{}
	running.Go(func() error { return table.Run(ctx) })
	req := direct.Request{Key: key, Connect: func(ctx context.Context, id identity.NodeID) (jobv1connect.RunnerServiceClient, func(), error) {
		return devices[id].connect(ctx)
	}}
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "%32d", i)
		id := identity.NodeIDOf(keys[i])
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		devices[id] = &simulatedDevice{ledger: filepath.Join(r.dir, id.String()), address: listener.Addr().String(), plan: job.Plan{
			Members: job.Members{Technicians: []job.Technician{{Key: author, Admin: true}}}, Self: job.Machine{ID: id},
			Authorise: func(ed25519.PublicKey, string) error { return nil },
		}}
		mux := http.NewServeMux()
		mux.Handle(rpc.Service(jobv1connect.RegisterRunnerServiceHandler).Handler(devices[id]))
		running.Go(func() error { return peertls.Serve(ctx, peertls.Server(mux, nil), listener) })
		req.Targets = append(req.Targets, direct.Target{Node: id, Name: fmt.Sprint("device-", i)})
	}
	var took sample
	for range r.reps {
		began := time.Now()
		if err := runSimulated(ctx, table, req, keys); err != nil {
			return err
		}
		took.add(time.Since(began))
	}
	out.add(rowRunSimulated, took.String(), "", "under 20 s", atMost(took.median().Seconds(), 20, "%.2f s"))
	return nil
}

// runSimulated signs a job and waits for all its results.
func runSimulated(ctx context.Context, table *direct.Table, req direct.Request, targets []ed25519.PublicKey) (err error) {
	req.Signed, err = job.Draft{
		Manifest: &jobv1.Manifest{
			Mesh: make([]byte, len(identity.MeshID{})), Version: 1, Expires: time.Now().Add(time.Hour).UnixMilli(), User: "bench", Direct: true,
		},
		Work:    &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"echo", runWord}}}},
		Targets: targets,
	}.Sign(req.Key)
	if err != nil {
		return err
	}
	req.Manifest = req.Signed.Manifest
	req.Work = req.Signed.Work
	j, err := table.Start(ctx, req)
	if err != nil {
		return err
	}
	<-j.Done()
	for _, result := range j.Results(true) {
		if string(result.GetStdout()) != runWord+"\n" {
			return fmt.Errorf("%s has not answered: %s", result.GetDevice(), result.GetReason())
		}
	}
	return nil
}
