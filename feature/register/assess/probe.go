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

// probeTimeout is longer than a device keeps trying to connect. If it expires, the device itself
// has not answered.
const probeTimeout = 25 * time.Second

// outcomeConnected is the only successful outcome of a probe.
const outcomeConnected = "connected"

// probe is one attempt to connect to a component. Its String method returns the form that is stored
// in the component's field "probe".
type probe struct {
	date    value.Date
	outcome string
	target  forward.Address
	// from is the name of the machine that tried to connect.
	from string
}

func (p probe) String() string {
	return fmt.Sprintf("%s %s %s from %s", p.date, p.outcome, p.target, p.from)
}

// suggestedAnswer returns the answer to "reachable" that the outcome suggests. It returns "" for an
// outcome that only a newer version of warren knows.
func (p probe) suggestedAnswer() string {
	switch p.outcome {
	case outcomeConnected:
		return yes
	case "refused", "unresolved", "unreachable", "timeout":
		return no
	}
	return ""
}

// lastProbe returns the probe that is stored in a component. ok is false if there is none, or if
// the component's address has changed since the probe.
func lastProbe(component *book.Row) (_ probe, ok bool) {
	words := strings.SplitN(component.Get("probe"), " ", 5) // DATE OUTCOME ADDRESS from MACHINE
	if len(words) < 5 {
		return probe{}, false
	}
	date, err := value.ParseDate(words[0])
	if err != nil {
		return probe{}, false
	}

	address, ok := parseTarget(component.Get("address"))
	if !ok || address.String() != words[2] {
		return probe{}, false
	}
	return probe{date: date, outcome: words[1], target: address, from: words[4]}, true
}

// parseTarget reads HOST:PORT, or a URL with a port or a well-known scheme.
func parseTarget(address string) (forward.Address, bool) {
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
	g, err := s.openGraph(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	component, err := findRow(g, book.Components, req.GetRow())
	if err != nil {
		return nil, err
	}

	if err := store.CheckMayWrite(g.Book.Rights, component.Customer); err != nil {
		return nil, err
	}
	target, ok := parseTarget(component.Get("address"))
	if !ok {
		return nil, fault.New(fault.Invalid, "%.100q has no address to connect to, which is HOST:PORT or a URL", component.Name()).
			Try("warren register set components %s address=HOST:PORT", component.ID).Says(fault.NoAddressToTry, component.Name())
	}

	machine, err := s.register.Host.Devices.Live(req.GetDevice())
	if err != nil {
		return nil, err
	}
	// The component's row will name the machine, so the machine must not belong to another
	// customer.
	if code := identity.CustomerCode(machine.Customer); code != "" && code != component.Customer {
		return nil, fault.New(fault.Invalid, "%q and %.100q do not belong to the same customer", machine.Name, component.Name()).Try("a machine of one of its users").
			Says(fault.OtherCustomer, machine.Name)
	}
	if component.Facts.GetDevice() == machine.ID.String() {
		return nil, fault.New(fault.Invalid, "a connection from %q to itself says nothing about its users", machine.Name).Try("a machine of one of its users")
	}

	p := probe{date: value.DateOf(time.Now()), target: target, from: machine.Name}
	p.outcome, err = tryConnection(ctx, s.register.Host.Features.Opener(), machine.ID.String(), p)
	if err != nil {
		return nil, err
	}

	edit := component.Set(map[string]string{"probe": p.String()})
	if _, err := s.register.Write(ctx, store.Change{Cause: "edit", Edits: []book.Edit{edit}}); err != nil {
		cause := fault.Of(err)
		return nil, fault.New(cause.Kind, "the outcome (%s) was not stored: %s", p.outcome, cause.Message).Try("%s", cmp.Or(cause.Hint, "the same again"))
	}

	probed := &book.Row{Table: component.Table, Fields: edit.Fields}
	question := evidence{today: p.date}.describeQuestion(probed, reachable)
	question.Answer = g.models.effectiveAnswer(component, reachable)
	return &registerv1.ProbeComponentResponse{
		Component: impact.Brief(component), Address: target.String(), Freshness: g.Book.Freshness,
		Reachable: question,
	}, nil
}

// tryConnection makes a device open one TCP connection and close it again. It uses a forward
// session with the caller's rights. If the device did not get as far as trying to connect, it
// returns an error and no outcome.
func tryConnection(ctx context.Context, opener client.Opener, device string, p probe) (outcome string, _ error) {
	request := forward.Request{Address: p.target}
	payload, err := request.Payload()
	if err != nil {
		return "", err
	}

	session, err := opener.OpenSession(ctx, client.SessionRequest{Device: device, Verb: forward.Verb, Payload: payload, Detail: "probe of " + p.target.String()})
	if err != nil {
		return "", err
	}
	defer session.Close()

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tunnel, err := forward.Start(ctx, session, request)
	if err != nil {
		return p.failureOutcome(err)
	}
	conn, err := tunnel.Dial(ctx, p.target)
	if err != nil {
		return p.failureOutcome(err)
	}
	_ = conn.Close() // nothing was written
	return outcomeConnected, nil
}

// failureOutcome returns the outcome for a connection that has failed with err. It returns an error
// instead if the failure says nothing about the address.
func (p probe) failureOutcome(err error) (outcome string, _ error) {
	failure, reportedByDevice := errors.AsType[forward.Failure](err)
	outcomes := map[forward.Failure]string{forward.Refused: "refused", forward.UnknownHost: "unresolved", forward.Unreachable: "unreachable", forward.TimedOut: "timeout"}
	switch {
	case outcomes[failure] != "":
		return outcomes[failure], nil
	case failure == forward.NotGranted || failure == forward.Reserved:
		return "", fault.New(fault.Denied, "%s has not tried %s: %w", p.from, p.target, failure).Try("warren policy show")
	case reportedByDevice:
		return "", fault.New(fault.Unavailable, "%s could not tell whether it reaches %s: %w", p.from, p.target, failure).Try("the same again")
	case errors.As(err, new(*fault.Error)):
		return "", err
	}
	return "", client.Lost(p.from)
}
