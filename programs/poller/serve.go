package main

import (
	"context"
	"log/slog"
	"math"
	"net"
	"net/http"

	"golang.org/x/sync/errgroup"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/internal/child"
	"warren/internal/rpc"
	"warren/programs/poller/kind"
	"warren/programs/poller/message"
	"warren/programs/poller/scheduler"
	"warren/programs/poller/snmp"
)

// serve polls the sources and answers the node's calls until ctx ends.
func serve(ctx context.Context, listener net.Listener, _ string, node *http.Client, log *slog.Logger) error {
	reports := scheduler.NewQueue(log)
	s := &service{kinds: allKinds(), reports: reports}
	s.polls = scheduler.New(s.kinds, reports, log)
	s.polls.Recall = agentlessv1connect.NewRecallServiceClient(rpc.Client(node, "http://node")).Recall
	s.messages = message.New(message.Config{Report: func(p *agentlessv1.Poll) { reports.Add(p, 0) }, Client: snmp.Credentials, Log: log})

	mux := http.NewServeMux()
	mux.Handle(rpc.Service(agentlessv1connect.RegisterProgramServiceHandler).Handler(s, rpc.CompressFrom(math.MaxInt)))

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.polls.Run(ctx) })
	g.Go(func() error { return s.messages.Run(ctx) })
	g.Go(func() error { return child.Serve(ctx, listener, mux, log) })
	return g.Wait()
}

// service implements ProgramService, the API through which the node controls this program.
type service struct {
	kinds   []kind.Kind
	reports *scheduler.Queue
	polls   *scheduler.Scheduler
	// messages receives syslog messages and SNMP traps.
	messages *message.Receiver
}

// Apply replaces all sources that the program works on.
func (s *service) Apply(_ context.Context, work *agentlessv1.Work) (*agentlessv1.ApplyResponse, error) {
	s.polls.Apply(work)
	s.messages.Apply(s.kinds, work.GetTasks())
	return &agentlessv1.ApplyResponse{}, nil
}

// Reports streams the queued reports to the node.
func (s *service) Reports(ctx context.Context, _ *agentlessv1.ReportsRequest, stream agentlessv1connect.ProgramServiceReportsServerStream) error {
	return s.reports.Stream(ctx, func(encoded []byte) error {
		report := &agentlessv1.Report{}
		// The queue holds encoded reports. Protobuf sends unknown fields as they are, so storing
		// the bytes there avoids a second encoding.
		report.ProtoReflect().SetUnknown(encoded)
		return stream.Send(report)
	})
}

// Test polls a source once and returns the result, without queueing a report.
func (s *service) Test(ctx context.Context, req *agentlessv1.TestRequest) (*agentlessv1.Poll, error) {
	poll := s.polls.Test(ctx, req.GetTask())
	poll.Findings = append(poll.Findings, s.messages.Check(ctx, s.kinds, req.GetTask())...)
	return poll, nil
}

// Act carries out an action on a source that is a single device.
func (s *service) Act(ctx context.Context, req *agentlessv1.ActRequest) (*agentlessv1.ActResponse, error) {
	done, err := s.polls.Act(ctx, req.GetTask(), req.GetAction())
	return &agentlessv1.ActResponse{Done: done}, err
}

// Carry carries out the node's orders for sensors and VMs until the stream ends.
func (s *service) Carry(ctx context.Context, stream agentlessv1connect.ProgramServiceCarryServerStream) error {
	return s.polls.Carry(ctx, stream.Receive, stream.Send)
}
