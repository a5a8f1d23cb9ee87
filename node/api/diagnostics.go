package api

import (
	"bytes"
	"context"
	"fmt"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh"
	"warren/node/diagnostics"
	"warren/node/presence"
	"warren/node/problem"
)

// Clock is the measured offset of another machine's clock, or the error from measuring it.
type Clock struct {
	Name       string
	Controller bool
	// Offset is how far that clock is ahead of this machine's, give or take Within.
	Offset, Within time.Duration
	Err            error
}

// diagnosticsService implements CareService, which helps users find out what is wrong.
type diagnosticsService struct{ local *Local }

// Examine runs the checks of `warren doctor`. It implements CareService.
func (s diagnosticsService) Examine(ctx context.Context, _ *warrenv1.ExamineRequest) (*warrenv1.ExamineResponse, error) {
	out := &warrenv1.ExamineResponse{Listen: s.local.Up.Listen, Loopback: s.local.Up.Loopback, Tun: s.local.Up.Tun, Public: s.local.Up.Public}
	out.Findings = s.local.proxyFindings(ctx)
	for _, f := range diagnostics.Programs(s.local.Files.Dir(), s.local.Up.HostFiles) {
		out.Findings = append(out.Findings, findingOf(f.Check, f.OK, f.Hint, "%s", f.Detail))
	}

	m := s.local.Joined.Load()
	if m == nil {
		_, err := s.local.joinedMember()
		out.Findings = append(out.Findings, findingOf("mesh", false, "", "%v", err))
		return out, nil
	}

	ofFeatures := make(chan []*warrenv1.Finding, 1)
	go func() { ofFeatures <- m.ExamineFeatures(ctx) }() // in parallel, as both this and Clocks wait for the network
	clocks := m.Clocks(ctx)
	out.Findings = append(out.Findings, m.checkUDP(ctx, clocks), m.checkContact(clocks), checkClock(clocks), m.checkMembership(time.Now()), m.checkPolicy())
	out.Findings = append(out.Findings, <-ofFeatures...)

	whereabouts, backupProblems := s.local.Features.ControllerBackup(ctx)
	if whereabouts != "" && len(backupProblems) == 0 {
		out.Findings = append(out.Findings, findingOf("backup", true, "", "%s", whereabouts))
	}

	// Add the problems from `warren status` that no other check covers.
	for _, p := range s.local.listProblems(ctx, backupProblems...) {
		switch p.Code {
		case problem.NoControllerBackup, problem.OldControllerBackup:
			if p.Severity == problem.Info {
				out.Findings = append(out.Findings, findingOf("advice", true, p.Hint, "%s", p.Summary))
			} else {
				out.Findings = append(out.Findings, findingOf("backup", false, p.Hint, "%s", p.Summary))
			}
		case problem.DeviceOffline, problem.DevicesOffline, problem.DeviceNeverUp, problem.ControllerDown, problem.NoController:
			// `warren status` reports on other machines, and checkContact on the controllers.
		case problem.RecoveryKey:
			// The check of the files reports this.
		case problem.NoCertificate, problem.CertificateNotRenewed:
			// The check of the certificate reports this.
		case problem.PartFailed, problem.ProgramMissing:
			out.Findings = append(out.Findings, failedPart(p))
		case problem.NoNftables, problem.ForwardingFailed, problem.ForwardingBlocked, problem.RouteHidden, problem.ExitUnusable:
			out.Findings = append(out.Findings, findingOf("routes", p.Severity != problem.Critical, p.Hint, "%s", p.Summary))
		case problem.TunnelInUserspace, problem.TunnelBroken, problem.RangeOfTailscale:
			out.Findings = append(out.Findings, findingOf("tunnel", p.Severity != problem.Critical, p.Hint, "%s", p.Summary))
		default:
			out.Findings = append(out.Findings, findingOf("advice", p.Severity != problem.Critical, p.Hint, "%s", p.Summary))
		}
	}
	return out, nil
}

// failedPart returns a failed finding for a broken component of the node, whatever p's severity. It
// replaces a hint to run `warren doctor`, which the user is already doing.
func failedPart(p problem.Problem) *warrenv1.Finding {
	hint := p.Hint
	if hint == "" || hint == "warren doctor" {
		hint = "remove that cause, and restart the node or wait for its next try; its log has the details"
	}
	return findingOf("parts", false, hint, "%s", p.Summary)
}

// findingOf returns the result of the named check. ok says whether it passed.
func findingOf(check string, ok bool, hint, format string, args ...any) *warrenv1.Finding {
	return &warrenv1.Finding{Check: check, Ok: ok, Detail: fmt.Sprintf(format, args...), Hint: hint}
}

// checkUDP checks whether UDP packets reach the other controllers. They make good targets, because
// every member may contact them, and clocks shows which of them respond over TCP.
func (m *Member) checkUDP(ctx context.Context, clocks []Clock) *warrenv1.Finding {
	log := m.visibleLog()
	if self, _ := log.Device(m.Self); self.Expired(time.Now()) {
		return findingOf("udp", false, problem.RenewHint(self.Name), "not tested, since an expired machine gets no tunnels")
	}

	var reached, relayed, silent []string
	pings := m.Peers.Look(ctx)
	for _, p := range pings {
		if !log.IsController(p.ID) {
			continue
		}
		d, _ := log.Device(p.ID)
		switch {
		case !p.Online:
			silent = append(silent, d.Name)
		case p.Pong.Kind == mesh.PathMemberTLS:
			relayed = append(relayed, d.Name)
		default:
			reached = append(reached, fmt.Sprintf("%s (%s, %.1f ms)", d.Name, p.Pong.Kind, presence.Milliseconds(p.Pong.RTT)))
		}
	}

	respondsOnTCP := func(name string) bool {
		return slices.ContainsFunc(clocks, func(c Clock) bool { return c.Name == name && c.Err == nil })
	}
	switch {
	case len(reached)+len(relayed)+len(silent) == 0:
		return findingOf("udp", true, "", "no other controller to reach")
	case len(reached) > 0:
		return findingOf("udp", true, "", "reaches %s", strings.Join(reached, ", "))
	case len(relayed) > 0:
		return findingOf("udp", false, "allow outgoing UDP to ports 41820 to 41823",
			"UDP is blocked: %s can only be reached through a relay over TLS", strings.Join(relayed, ", "))
	case slices.ContainsFunc(silent, respondsOnTCP):
		return findingOf("udp", false, "allow outgoing UDP here, and incoming UDP on the controller's port",
			"%s answers on TCP, but not on UDP", strings.Join(slices.DeleteFunc(silent, func(n string) bool { return !respondsOnTCP(n) }), ", "))
	}
	return findingOf("udp", false, "check that they are up, and this machine's network connection",
		"no controller answers: %s", strings.Join(silent, ", "))
}

// checkContact checks whether a controller responds, and otherwise says when one last did.
func (m *Member) checkContact(clocks []Clock) *warrenv1.Finding {
	log := m.visibleLog()
	others := slices.DeleteFunc(slices.Clone(clocks), func(c Clock) bool { return !c.Controller })
	answering := slices.ContainsFunc(others, func(c Clock) bool { return c.Err == nil })
	lastContact := m.Contact()
	const hint = "check that they are up, and that this machine's firewall lets it connect to them; if they have moved, warren join with a new link; until then nothing can be changed, but sessions keep working"

	switch {
	case log.IsController(m.Self) && len(others) == 0:
		return findingOf("contact", true, "", "this machine is the only controller")
	case answering:
		return findingOf("contact", true, "", "a controller answers now; revision %d", m.View.Now().Revision)
	case lastContact.IsZero():
		return findingOf("contact", false, hint, "no controller has answered since this node started")
	}
	return findingOf("contact", false, hint, "no controller has answered for %s", time.Since(lastContact).Round(time.Second))
}

// maxClockOffset is how far a clock may be off before the check fails.
const maxClockOffset = 30 * time.Second

// checkClock compares this machine's clock with the others, and blames it if most of them disagree.
func checkClock(clocks []Clock) *warrenv1.Finding {
	var agree, off []string
	for _, c := range clocks {
		switch {
		case c.Err != nil: // no measurement
		case c.Offset.Abs() > maxClockOffset+c.Within:
			direction := "behind"
			if c.Offset < 0 {
				direction = "ahead of"
			}
			off = append(off, fmt.Sprintf("%s %s %s", c.Offset.Abs().Round(time.Second), direction, c.Name))
		default:
			agree = append(agree, c.Name)
		}
	}

	switch {
	case len(off) > len(agree):
		return findingOf("clock", false, "set it: timedatectl set-ntp true", "this machine's clock is %s", strings.Join(off, ", "))
	case len(off) > 0:
		return findingOf("clock", false, "set the clock there: timedatectl set-ntp true",
			"this machine's clock is %s; %s agree with it", strings.Join(off, ", "), strings.Join(agree, ", "))
	case len(agree) == 0:
		return findingOf("clock", true, "", "no other machine to compare with")
	}
	return findingOf("clock", true, "", "agrees with %s", strings.Join(agree, ", "))
}

// checkMembership checks that this machine's membership record is valid and is being renewed. An
// ordinary record lasts until NotAfter, and the node can still renew it for a week after that.
func (m *Member) checkMembership(now time.Time) *warrenv1.Finding {
	d, ok := m.visibleLog().Device(m.Self)
	day := func(t time.Time) string { return t.UTC().Format(time.DateOnly) }
	// A few attempts to renew may fail before the user needs to know.
	const late = 24 * time.Hour

	switch {
	case !ok:
		return findingOf("record", false, "warren leave, then join with a new link", "the mesh has no record of this machine")
	case d.Revoked:
		return findingOf("record", false, "warren leave, then join with a new link", "this machine was revoked")
	case d.Ended(now): // removed by a manager, or a time-limited membership has run out
		return findingOf("record", false, endedHint, "ended at %s", formatTime(d.NotAfter))
	case d.Final: // time-limited, and still running
		return findingOf("record", true, "", "ends at %s, and cannot be renewed", formatTime(d.NotAfter))
	case d.NotAfter.IsZero():
		return findingOf("record", true, "", "does not expire")
	case d.Expired(now): // the week of grace is over too
		return findingOf("record", false, problem.RenewHint(d.Name), "expired on %s", day(d.NotAfter))
	case !now.Before(d.NotAfter): // within the week of grace
		return findingOf("record", false, "connect it to a controller soon: after a week only an admin can renew it", "expired on %s", day(d.NotAfter))
	case now.Before(d.NotBefore):
		return findingOf("record", false, "set the clock: timedatectl set-ntp true", "only begins on %s, so this machine's clock is behind", day(d.NotBefore))
	case now.After(d.RenewAt().Add(late)):
		return findingOf("record", false, "connect it to a controller; the node then renews by itself", "expires on %s, and should have been renewed on %s", day(d.NotAfter), day(d.RenewAt()))
	}
	return findingOf("record", true, "", "valid until %s; the node renews it from %s on", day(d.NotAfter), day(d.RenewAt()))
}

// checkPolicy checks that this machine has a verified policy that it can read.
func (m *Member) checkPolicy() *warrenv1.Finding {
	snapshot := m.View.Now()
	_, revision := snapshot.Log.Policy()
	switch {
	case snapshot.Fork != nil:
		return findingOf("policy", false, "compare warren policy history with other machines, then revoke that controller", "a controller sent a different history of the mesh: %v", snapshot.Fork)
	case snapshot.Policy == nil && snapshot.PolicyErr != nil:
		return findingOf("policy", false, "upgrade warren here, or wait for a controller", "%v; nothing is allowed until then", snapshot.PolicyErr)
	}
	return findingOf("policy", true, "", "revision %d is present and verified", revision)
}

// Evidence returns the node's recent log and goroutine stacks, redacted. It implements CareService.
func (s diagnosticsService) Evidence(context.Context, *warrenv1.EvidenceRequest) (*warrenv1.EvidenceResponse, error) {
	var stacks bytes.Buffer
	// Debug level 1 has functions and lines but no arguments, which could be keys.
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
		return nil, fmt.Errorf("dump goroutines: %w", err)
	}

	redactor := diagnostics.Of(s.local.Files)
	return &warrenv1.EvidenceResponse{
		Log: redactor.Text(s.local.Lines()), Goroutines: redactor.Text(stacks.String()), Started: s.local.Started.UnixMilli(),
	}, nil
}

// Names lists the names of devices, tags, technicians and groups. It implements CareService.
func (s diagnosticsService) Names(context.Context, *warrenv1.NamesRequest) (*warrenv1.NamesResponse, error) {
	m, err := s.local.joinedMember()
	if err != nil {
		return nil, err
	}

	out := &warrenv1.NamesResponse{}
	log := m.visibleLog()
	for d := range log.Devices() {
		if d.Revoked {
			continue
		}
		out.Devices = append(out.Devices, d.Name)
		out.Tags = append(out.Tags, d.Tags...)
	}

	out.Technicians = technicianNames(log)
	// Groups are often named after customers, so omit them if any customer is hidden here.
	if p := m.View.Now().Policy; p != nil && !log.Hides() {
		for _, g := range p.Groups {
			out.Groups = append(out.Groups, g.Name)
		}
	}

	slices.Sort(out.Tags)
	out.Tags = slices.Compact(out.Tags)
	return out, nil
}

func technicianNames(log trust.Shown) []string {
	var out []string
	for _, t := range log.Technicians() {
		if !t.Revoked {
			out = append(out, t.Name)
		}
	}
	return out
}
