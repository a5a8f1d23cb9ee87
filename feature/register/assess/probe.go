package assess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/store"
	"warren/feature/register/value"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/session/forward"
)

// probeWait is longer than a device tries to connect, so its end means that the device is silent.
const probeWait = 25 * time.Second

// connected is the one outcome of a probe that is no failure.
const connected = "connected"

// probe is one attempt to connect, as the field probe stores it.
type probe struct {
	date    value.Date
	outcome string
	to      forward.Address
	// from is a device's name.
	from string
}

func (p probe) String() string {
	return fmt.Sprintf("%s %s %s from %s", p.date, p.outcome, p.to, p.from)
}

// suggestion is empty for an outcome of a newer version.
func (p probe) suggestion() string {
	switch p.outcome {
	case connected:
		return yes
	case "refused", "unresolved", "unreachable", "timeout":
		return no
	}
	return ""
}

// lastProbe is not ok where there was none, or the component has another address now.
func lastProbe(r *book.Row) (p probe, ok bool) {
	words := strings.SplitN(r.Get("probe"), " ", 5)
	if len(words) < 5 {
		return p, false
	}
	date, err := value.ParseDate(words[0])
	to, ok := target(r.Get("address"))
	return probe{date, words[1], to, words[4]}, err == nil && ok && to.String() == words[2]
}

// target reads HOST:PORT, or a URL with a port or a well-known scheme.
func target(address string) (forward.Address, bool) {
	if !strings.Contains(address, "://") {
		return forward.ParseTarget(address)
	}
	u, err := url.Parse(address)
	if err != nil {
		return forward.Address{}, false
	}
	ports := map[string]string{"http": "80", "https": "443", "ssh": "22", "sftp": "22", "smb": "445", "rdp": "3389", "vnc": "5900"}
	return forward.ParseTarget(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), ports[u.Scheme])))
}

// Probe implements AssessService.
func (s service) Probe(ctx context.Context, req *registerv1.ProbeComponentRequest) (*registerv1.ProbeComponentResponse, error) {
	register, g, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	r, err := find(g, book.Components, req.GetRow())
	if err != nil {
		return nil, err
	}
	if err := store.MayWrite(g.Book.Rights, r.Customer); err != nil {
		return nil, err
	}
	to, ok := target(r.Get("address"))
	if !ok {
		return nil, fault.New(fault.Invalid, "%.100q has no address to connect to, which is HOST:PORT or a URL", r.Name()).
			Try("warren register set components %s address=HOST:PORT", r.ID)
	}
	d, err := register.Host.Devices.Live(req.GetDevice())
	if err != nil {
		return nil, err
	}
	// The row will name the machine, so it must not be another customer's.
	if code := identity.CustomerCode(d.Customer); code != "" && code != r.Customer {
		return nil, fault.New(fault.Invalid, "%q and %.100q do not belong to the same customer", d.Name, r.Name()).Try("a machine of one of its users")
	}
	if r.Facts.GetDevice() == d.ID.String() {
		return nil, fault.New(fault.Invalid, "a connection from %q to itself says nothing about its users", d.Name).Try("a machine of one of its users")
	}
	p := probe{date: value.DateOf(time.Now()), to: to, from: d.Name}
	if p.outcome, err = connect(ctx, register.Host.Features.Opener(), d.ID.String(), p); err != nil {
		return nil, err
	}
	edit := r.Set(map[string]string{"probe": p.String()})
	if _, err := register.Write(ctx, store.Change{Cause: "edit", Edits: []book.Edit{edit}}); err != nil {
		f := fault.Of(err)
		return nil, fault.New(f.Kind, "the outcome (%s) was not stored: %s", p.outcome, f.Message).Try("%s", cmp.Or(f.Hint, "the same again"))
	}
	probed := &book.Row{Table: r.Table, Fields: edit.Fields}
	question := evidence{today: p.date}.question(probed, reachable)
	question.Answer = g.models.answer(r, reachable)
	return &registerv1.ProbeComponentResponse{
		Component: impact.Brief(r), Address: to.String(), Freshness: g.Book.Freshness,
		Reachable: question,
	}, nil
}

// connect makes a device open one TCP connection and close it again, in a forward session with
// the caller's rights. Where the device has not tried, there is an error and no outcome.
func connect(ctx context.Context, opener client.Opener, device string, p probe) (outcome string, _ error) {
	request := forward.Request{Address: p.to}
	payload, err := request.Payload()
	if err != nil {
		return "", err
	}
	session, err := opener.OpenSession(ctx, client.SessionRequest{Device: device, Verb: forward.Verb, Payload: payload, Detail: "probe of " + p.to.String()})
	if err != nil {
		return "", err
	}
	defer session.Close()
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	tunnel, err := forward.Start(ctx, session, request)
	if err == nil {
		conn, failed := tunnel.Dial(ctx, p.to)
		if err = failed; err == nil {
			_ = conn.Close() // nothing was written
			return connected, nil
		}
	}
	failure, said := errors.AsType[forward.Failure](err)
	outcomes := map[forward.Failure]string{forward.Refused: "refused", forward.UnknownHost: "unresolved", forward.Unreachable: "unreachable", forward.TimedOut: "timeout"}
	switch {
	case outcomes[failure] != "":
		return outcomes[failure], nil
	case failure == forward.NotGranted || failure == forward.Reserved:
		return "", fault.New(fault.Denied, "%s has not tried %s: %w", p.from, p.to, failure).Try("warren policy show")
	case said:
		return "", fault.New(fault.Unavailable, "%s could not tell whether it reaches %s: %w", p.from, p.to, failure).Try("the same again")
	case errors.As(err, new(*fault.Error)):
		return "", err
	}
	return "", client.Lost(p.from)
}
