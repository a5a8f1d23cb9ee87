package shell

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	holderv1 "warren/api/warren/holder/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/holder"
	"warren/session/login"
)

// unknownRequest is how every version of the holder refuses a request of a newer one.
const unknownRequest = "the holder's version does not know this request"

// limits bound what a holder keeps.
type limits struct {
	terminals int
	// pause is how long a detached program waits once a window of its output is
	// unread, so that a short outage loses nothing. Then the oldest is dropped.
	pause time.Duration
	// keep is how long a terminal stays detached.
	keep time.Duration
}

func usualLimits() limits { return limits{terminals: 512, pause: 30 * time.Second, keep: KeepDetached} }

// holding is all terminals of a holder.
type holding struct {
	limits limits
	helper []string // the path and name that start the login helper

	mu        sync.Mutex
	terminals map[string]*held
}

func newHolding(l limits) *holding { return &holding{limits: l, terminals: map[string]*held{}} }

// serve implements holder.Handler. A call that starts a terminal lasts as long as
// the terminal does.
func (h *holding) serve(ctx context.Context, c *holder.Conn) {
	var running sync.WaitGroup
	defer running.Wait()
	defer c.Close()
	var r holderv1.Request
	if message, err := c.Receive(); err != nil || proto.Unmarshal(message, &r) != nil {
		return
	}
	answer := &holderv1.Reply{}
	var err error
	switch r.GetRequest().(type) {
	case *holderv1.Request_Open:
		err = h.open(ctx, c, r.GetOpen(), &running)
		if err == nil {
			return
		}
	case *holderv1.Request_List:
		answer.Terminals = h.list()
	case *holderv1.Request_End:
		if t := h.find(r.GetEnd()); t != nil {
			t.end()
		}
	case *holderv1.Request_HandOver:
		answer.Terminals, err = h.handOver(r.GetHandOver())
	default:
		err = errors.New(unknownRequest)
	}
	if err != nil {
		answer.Refused = strings.ToValidUTF8(err.Error(), "?")
	}
	reply(c, answer)
}

func reply(c *holder.Conn, r *holderv1.Reply) {
	if message, err := proto.Marshal(r); err == nil {
		c.Send(message)
	}
}

// turnAway answers a request for a terminal with a single frame, which says why.
func turnAway(c *holder.Conn, why frame) {
	reply(c, &holderv1.Reply{})
	c.Send(why.encode())
}

func (h *holding) handOver(r *holderv1.HandOver) ([]*holderv1.Terminal, error) {
	t := h.find(r.GetTerminal())
	if t == nil {
		return nil, ErrGone
	}
	after, err := t.handOver(r)
	if err != nil {
		return nil, err
	}
	return []*holderv1.Terminal{after}, nil
}

// open serves a terminal on c. After an error nothing has been started or sent.
func (h *holding) open(ctx context.Context, c *holder.Conn, o *holderv1.Open, running *sync.WaitGroup) error {
	asked, err := decodeRequest(o.GetPayload())
	if err != nil {
		return err
	}
	var t *held
	if asked.resume != nil {
		t, err = h.runningAs(asked.resume.GetTerminal(), o.GetAccount().GetName())
	} else {
		ctx, t, err = h.start(ctx, asked, o)
	}
	if end, ok := errors.AsType[*session.EndError](err); ok {
		turnAway(c, dismissal(end.Reason)) // after an error the node would ask PAM again
		return nil
	}
	if err != nil {
		return err
	}
	if asked.watch {
		t.watch(ctx, c, o.GetOwner().GetName())
		return nil
	}
	attached := t.attach(c, asked, o)
	if asked.resume == nil {
		running.Go(func() { h.run(ctx, o.GetSession(), t) })
	}
	if attached {
		t.listen(ctx, c)
	}
	return nil
}

// runningAs finds a terminal that runs as the OS user for whom the technician has a grant.
func (h *holding) runningAs(id, osUser string) (*held, error) {
	t := h.find(id)
	if t == nil || t.describe().GetTerminal().GetOsUser() != osUser {
		return nil, ErrGone
	}
	return t, nil
}

// start runs a terminal's program. The context it gives ends with a hang-up.
func (h *holding) start(ctx context.Context, asked request, o *holderv1.Open) (context.Context, *held, error) {
	id, err := session.ParseID(o.GetSession())
	if err != nil {
		return nil, nil, err
	}
	user, err := accountOf(o.GetAccount())
	if err != nil {
		return nil, nil, err
	}
	as := runAs{Account: user, files: login.Files(), helper: h.helper}
	if err := h.reserve(o.GetSession()); err != nil {
		return nil, nil, err
	}
	r := session.Request{ID: id, Verb: Verb, OSUser: as.Name, Technician: o.GetOwner().GetName()}
	p, err := start(ctx, asked, as, r)
	if err != nil {
		h.forget(o.GetSession())
		return nil, nil, err
	}
	leaveService(p, r)
	program := as.Shell
	if len(asked.argv) > 0 {
		program = asked.argv[0]
	}
	t := &held{owner: o.GetOwner(), limits: h.limits, info: &warrenv1.HeldTerminal{
		Id: o.GetSession(), OsUser: as.Name, Program: filepath.Base(program), Since: time.Now().UnixMilli(),
	}}
	t.serving = newServing(t, p)
	ctx, t.hangUp = context.WithCancel(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.terminals[o.GetSession()] = t
	return ctx, t, nil
}

// run lasts until the terminal is hung up, which a technician does on getting the
// exit code.
func (h *holding) run(ctx context.Context, id string, t *held) {
	defer h.forget(id)
	defer t.end()
	if t.serving.run(ctx) == nil {
		<-ctx.Done()
	}
}

// reserve takes a place for a terminal, which is nil until that has started.
func (h *holding) reserve(id string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, taken := h.terminals[id]; taken {
		return errors.New("a terminal has this ID already")
	}
	if len(h.terminals) >= h.limits.terminals {
		return fmt.Errorf("%d terminals are held already", len(h.terminals))
	}
	h.terminals[id] = nil
	return nil
}

func (h *holding) forget(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.terminals, id)
}

func (h *holding) find(id string) *held {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.terminals[id]
}

func (h *holding) list() (all []*holderv1.Terminal) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.terminals {
		if t == nil {
			continue
		}
		if described := t.describe(); described != nil {
			all = append(all, described)
		}
	}
	return all
}
