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

// serve polls and answers the node until ctx ends.
func serve(ctx context.Context, listener net.Listener, _ string, node *http.Client, log *slog.Logger) error {
	queue := scheduler.NewQueue(log)
	s := &service{kinds: kinds(), queue: queue}
	s.polls = scheduler.New(s.kinds, queue, log)
	s.polls.Recall = agentlessv1connect.NewRecallServiceClient(rpc.Client(node, "http://node")).Recall
	s.messages = message.New(message.Config{Report: func(p *agentlessv1.Poll) { queue.Add(p, 0) }, Client: snmp.Credentials, Log: log})
	mux := http.NewServeMux()
	mux.Handle(rpc.Service(agentlessv1connect.RegisterProgramServiceHandler).Handler(s, rpc.CompressFrom(math.MaxInt)))

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.polls.Run(ctx) })
	g.Go(func() error { return s.messages.Run(ctx) })
	g.Go(func() error { return child.Serve(ctx, listener, mux, log) })
	return g.Wait()
}

// service implements ProgramService.
type service struct {
	kinds    []kind.Kind
	queue    *scheduler.Queue
	polls    *scheduler.Scheduler
	messages *message.Receiver
}

func (s *service) Apply(_ context.Context, work *agentlessv1.Work) (*agentlessv1.ApplyResponse, error) {
	s.polls.Apply(work)
	s.messages.Apply(s.kinds, work.GetTasks())
	return &agentlessv1.ApplyResponse{}, nil
}

func (s *service) Reports(ctx context.Context, _ *agentlessv1.ReportsRequest, stream agentlessv1connect.ProgramServiceReportsServerStream) error {
	return s.queue.Stream(ctx, func(encoded []byte) error {
		report := &agentlessv1.Report{}
		report.ProtoReflect().SetUnknown(encoded) // unknown fields are sent as they are, so the report is not encoded twice
		return stream.Send(report)
	})
}

func (s *service) Test(ctx context.Context, r *agentlessv1.TestRequest) (*agentlessv1.Poll, error) {
	poll := s.polls.Test(ctx, r.GetTask())
	poll.Findings = append(poll.Findings, s.messages.Check(ctx, s.kinds, r.GetTask())...)
	return poll, nil
}

func (s *service) Act(ctx context.Context, r *agentlessv1.ActRequest) (*agentlessv1.ActResponse, error) {
	done, err := s.polls.Act(ctx, r.GetTask(), r.GetAction())
	return &agentlessv1.ActResponse{Done: done}, err
}

func (s *service) Carry(ctx context.Context, node agentlessv1connect.ProgramServiceCarryServerStream) error {
	return s.polls.Carry(ctx, node.Receive, node.Send)
}
