package shell

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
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

// unknownRequest is the text with which every version of the holder refuses a newer kind of
// request.
const unknownRequest = "the holder's version does not know this request"

// limits bound the number and the lifetime of held terminals, which outlive their sessions. A
// terminal is detached while its owner is not connected.
type limits struct {
	terminals int
	// pause is how long a detached program is blocked once a window of its output is unread, so
	// that a short outage loses nothing. After that the oldest output is dropped.
	pause time.Duration
	// keep is how long a detached terminal is kept.
	keep time.Duration
}

func defaultLimits() limits {
	return limits{terminals: 512, pause: 30 * time.Second, keep: KeepDetached}
}

// terminalSet has all terminals of the holder, the process that keeps them alive while the node
// restarts. It serves the node's requests.
type terminalSet struct {
	limits limits
	helper []string // the path and name that start the login helper

	mu        sync.Mutex
	terminals map[string]*heldTerminal // by the ID of the session that started them
}

func newTerminalSet(l limits) *terminalSet {
	return &terminalSet{limits: l, terminals: map[string]*heldTerminal{}}
}

// serveRequest implements holder.Handler. A call that starts a terminal lasts as long as the
// terminal does.
func (s *terminalSet) serveRequest(ctx context.Context, c *holder.Conn) {
	var running sync.WaitGroup
	defer running.Wait()
	defer c.Close()

	var r holderv1.Request
	if message, err := c.Receive(); err != nil || proto.Unmarshal(message, &r) != nil {
		return
	}

	response := &holderv1.Reply{}
	var err error
	switch r.GetRequest().(type) {
	case *holderv1.Request_Open:
		err = s.serveOpen(ctx, c, r.GetOpen(), &running)
		if err == nil {
			return // serveOpen has replied itself
		}
	case *holderv1.Request_List:
		response.Terminals = s.describeAll()
	case *holderv1.Request_End:
		if t := s.get(r.GetEnd()); t != nil {
			t.close()
		}
	case *holderv1.Request_HandOver:
		response.Terminals, err = s.handOver(r.GetHandOver())
	default:
		err = errors.New(unknownRequest)
	}

	if err != nil {
		response.Refused = strings.ToValidUTF8(err.Error(), "?")
	}
	sendReply(c, response)
}

func sendReply(c *holder.Conn, r *holderv1.Reply) {
	if message, err := proto.Marshal(r); err == nil {
		c.Send(message)
	}
}

// sendRefusal responds to a request for a terminal with a single frame, which gives the reason.
func sendRefusal(c *holder.Conn, reason frame) {
	sendReply(c, &holderv1.Reply{})
	c.Send(reason.encode())
}

// handOver passes a terminal to another technician, and returns its new description.
func (s *terminalSet) handOver(r *holderv1.HandOver) ([]*holderv1.Terminal, error) {
	t := s.get(r.GetTerminal())
	if t == nil {
		return nil, ErrGone
	}

	after, err := t.handOver(r)
	if err != nil {
		return nil, err
	}
	return []*holderv1.Terminal{after}, nil
}

// serveOpen starts, resumes or watches a terminal on c. After an error nothing has been started or
// sent.
func (s *terminalSet) serveOpen(ctx context.Context, c *holder.Conn, open *holderv1.Open, running *sync.WaitGroup) error {
	req, err := decodeRequest(open.GetPayload())
	if err != nil {
		return err
	}

	var t *heldTerminal
	if req.resume != nil {
		t, err = s.findForUser(req.resume.GetTerminal(), open.GetAccount().GetName())
	} else {
		ctx, t, err = s.startTerminal(ctx, req, open)
	}
	if end, ok := errors.AsType[*session.EndError](err); ok {
		// PAM has refused the login. Make the node end the session: after a plain error it would
		// start the shell itself, and ask PAM again.
		sendRefusal(c, dismissedFrame(end.Reason))
		return nil
	}
	if err != nil {
		return err
	}

	if req.watch {
		t.serveWatcher(ctx, c, open.GetOwner().GetName())
		return nil
	}

	attached := t.attachOwner(c, req, open)
	if req.resume == nil {
		running.Go(func() { s.runTerminal(ctx, open.GetSession(), t) })
	}
	if attached {
		t.serveOwner(ctx, c)
	}
	return nil
}

// findForUser returns a terminal only if it runs as osUser, for whom the technician has a grant.
func (s *terminalSet) findForUser(id, osUser string) (*heldTerminal, error) {
	t := s.get(id)
	if t == nil || t.describe().GetTerminal().GetOsUser() != osUser {
		return nil, ErrGone
	}
	return t, nil
}

// startTerminal starts a terminal's program. The returned context ends when the terminal is hung
// up.
func (s *terminalSet) startTerminal(ctx context.Context, req request, open *holderv1.Open) (context.Context, *heldTerminal, error) {
	id, err := session.ParseID(open.GetSession())
	if err != nil {
		return nil, nil, err
	}
	user, err := accountOf(open.GetAccount())
	if err != nil {
		return nil, nil, err
	}

	as := runAs{Account: user, files: login.Files(), helper: s.helper}
	if err := s.reserveID(open.GetSession()); err != nil {
		return nil, nil, err
	}
	from, _ := netip.AddrFromSlice(open.GetFrom()) // an older node sends none
	r := session.Request{ID: id, Verb: Verb, From: from, OSUser: as.Name, Technician: open.GetOwner().GetName()}
	p, err := startProcess(ctx, req, as, r)
	if err != nil {
		s.remove(open.GetSession())
		return nil, nil, err
	}
	leaveService(p, r) // so that its programs survive a restart of the service

	program := as.Shell
	if len(req.argv) > 0 {
		program = req.argv[0]
	}
	t := &heldTerminal{owner: open.GetOwner(), limits: s.limits, info: &warrenv1.HeldTerminal{
		Id: open.GetSession(), OsUser: as.Name, Program: filepath.Base(program), Since: time.Now().UnixMilli(),
	}}
	t.bridge = newProcessBridge(t, p)
	ctx, t.hangUp = context.WithCancel(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.terminals[open.GetSession()] = t
	return ctx, t, nil
}

// runTerminal returns when the terminal is hung up, which a client does once it has the exit code.
func (s *terminalSet) runTerminal(ctx context.Context, id string, t *heldTerminal) {
	defer s.remove(id)
	defer t.close()
	if t.bridge.run(ctx) == nil {
		<-ctx.Done()
	}
}

// reserveID adds an entry for a terminal. The entry is nil until the terminal has started.
func (s *terminalSet) reserveID(id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if _, taken := s.terminals[id]; taken {
		return errors.New("a terminal has this ID already")
	}
	if len(s.terminals) >= s.limits.terminals {
		return fmt.Errorf("%d terminals are held already", len(s.terminals))
	}

	s.terminals[id] = nil
	return nil
}

func (s *terminalSet) remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.terminals, id)
}

func (s *terminalSet) get(id string) *heldTerminal {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.terminals[id]
}

func (s *terminalSet) describeAll() (all []*holderv1.Terminal) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, t := range s.terminals {
		if t == nil {
			continue
		}
		if described := t.describe(); described != nil {
			all = append(all, described)
		}
	}
	return all
}
