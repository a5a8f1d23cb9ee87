package api

import (
	"context"
	"sync/atomic"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/node/host/hosttest"
	"warren/node/statedir"
)

// world is a hosttest.World with the local API on top.
type world struct {
	*hosttest.World
	t     testing.TB
	said  []*warrenv1.Statement
	local *Local
}

func newWorld(t testing.TB) *world {
	t.Helper()
	w := &world{World: hosttest.New(t), t: t}
	var joined atomic.Pointer[Member]
	joined.Store(w.member())
	w.local = &Local{
		Files: w.Home, Membership: func() statedir.Member { return w.Member }, Joined: &joined,
		Ready: func() bool { return true }, Stop: func(bool) {},
	}
	return w
}

// member has just started, and remembers nothing.
func (w *world) member() *Member {
	w.Restart()
	h := w.Host
	return &Member{
		Self: w.Self, Files: w.Home, View: w.View, Plan: h.Machine.Plan, Proposer: w.Proposer(), Gossip: w,
		Caller: h.Caller, Devices: h.Devices, Peers: h.Peers, Documents: h.Documents, Records: h.Records,
		Controllers: func(context.Context) []Controller { return nil }, Log: h.Machine.Log,
	}
}

// Say is the world's gossip: what is said is kept.
func (w *world) Say(s *warrenv1.Statement) { w.said = append(w.said, s) }

// admit gives ctx what the local API adds before it calls a handler.
func (w *world) admit(ctx context.Context) context.Context {
	return withMember(ctx, w.local.Joined.Load())
}
