package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/directory"
	"warren/node/fault"
	dns "warren/node/names"
	"warren/node/records"
)

// meaningService explains what the access policy allows, from this machine's own copy, without the
// customers that are hidden from the caller. The policy is a list of grants. Each lets a src use
// verbs, such as "shell", on a dst, or send it packets. Both are selectors, such as a name or a
// tag.
//
// A "source" is not a src: it is a device or account that warren polls without an agent.
type meaningService struct{}

// Explain says whether the policy allows one access, and why. It implements MeaningService.
func (s meaningService) Explain(ctx context.Context, req *warrenv1.ExplainRequest) (*warrenv1.ExplainResponse, error) {
	m := memberOf(ctx)
	current := m.shownPolicy(ctx)
	if current.rules == nil {
		return &warrenv1.ExplainResponse{Reasons: []string{noPolicyReason(current.err)}}, nil
	}

	// Turn the user's arguments into a question. A revoked or expired party settles it at once.
	if err := (nameResolver{current.log}).checkArgumentOrder(req); err != nil {
		return nil, err
	}
	src, denials := nameResolver{current.log}.resolveSrc(req.GetSrc())
	dst, dstDenials := nameResolver{current.log}.resolveDst(req.GetDst())
	q, err := policy.ParseQuestion(src, dst, req.GetVerb(), req.GetUser())
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("warren policy explain --help")
	}
	if denials = slices.Concat(denials, dstDenials); len(denials) > 0 {
		return &warrenv1.ExplainResponse{Reasons: denials}, nil
	}

	members := current.members
	if answer := current.explainSource(q); answer != nil {
		return answer, nil
	}

	// Report a mistyped address or name as an error, not as a denial.
	if err := cmp.Or(checkAddress(members, src), checkAddress(members, dst)); err != nil {
		return nil, err
	}
	if selector, unknown := current.rules.Unknown(q, members); unknown {
		if near, ok := current.rules.Near(selector, members); ok { // a similar spelling
			return nil, fault.New(fault.NotFound, "nothing belongs to %s", selector).Try("%s", near).Says(fault.NoSuchName, fmt.Sprint(selector))
		}
		return nil, nameResolver{current.log}.unknownSelectorError(selector)
	}

	for _, relay := range m.Plan().Mesh.Relays {
		q.Relays = append(q.Relays, relay.ID)
	}
	a := current.rules.Explain(q, members)
	out := &warrenv1.ExplainResponse{Allowed: a.Allowed, Reasons: a.Reasons, Missing: a.Missing}
	for _, g := range a.Grants {
		out.Grants = append(out.Grants, grantLine(&current.rules.Grants[g], current.grantText(g)))
	}
	return out, nil
}

// explainSource answers a question about one technician's access to an agentless source. It returns
// nil for any other question.
func (s shownPolicy) explainSource(q policy.Question) *warrenv1.ExplainResponse {
	t, isPerson := s.log.TechnicianByName(q.Src.Name)
	bothAreNames := q.Src.Kind == policy.Name && q.Dst.Kind == policy.Name
	if !isPerson || !bothAreNames || s.members.Selects(q.Dst) {
		return nil
	}
	at := slices.IndexFunc(s.sources(), func(source policy.Source) bool { return source.GetName() == q.Dst.Name })
	if at < 0 {
		return nil
	}

	out := &warrenv1.ExplainResponse{}
	addReason := func(format string, args ...any) { out.Reasons = append(out.Reasons, fmt.Sprintf(format, args...)) }
	for _, i := range s.rules.GrantsOnSource(s.log, t, s.sources()[at], time.Now()) {
		if g := &s.rules.Grants[i]; slices.Contains(g.Verbs, q.Verb) {
			out.Allowed = true
			out.Grants = append(out.Grants, grantLine(g, s.grantText(i)))
			addReason("grant %d (line %d) gives %s %s on the source %s", i+1, g.Line, t.Name, q.Verb, q.Dst)
		}
	}

	switch {
	case q.Verb == "": // the question is about packets
		addReason(`%s is a source, to which "ip" does not apply`, q.Dst)
		return out
	case out.GetAllowed(): // the grants above are the reasons
	case t.Admin:
		out.Allowed = true
		addReason("%s is an admin, and needs no grant on a source", t.Name)
	default:
		out.Missing = policy.NewGrant([]string{t.Name}, []string{q.Dst.Name}, []string{string(q.Verb)}, nil)
		addReason("no grant gives %s %s on the source %s", t.Name, q.Verb, q.Dst)
	}
	addReason("a source has no sessions: any verb but ping reads its devices, and run also acts on them")
	return out
}

// checkAddress refuses an IP address that exists in no site, or in several, as private LAN
// addresses can. An argument that is not an address passes.
func checkAddress(members policy.Directory, arg string) error {
	a, _ := netip.ParseAddr(arg)
	if !a.IsValid() {
		return nil
	}
	switch found := members.At(a); len(found) {
	case 0:
		return fault.New(fault.NotFound, "no device, route or host has the address %q", arg).Try("warren gateway sites; for the internet, name an exit").
			Says(fault.NoSuchName, arg)
	case 1:
		return nil
	default:
		return fault.New(fault.Conflict, "%s exists in %d sites, such as %s and %s", a, len(found), found[0].Site, found[1].Site).
			Try("its virtual address; warren gateway routes lists the prefixes").Says(fault.AmbiguousName, arg)
	}
}

func noPolicyReason(err error) string {
	if err != nil {
		return fmt.Sprintf("%v; until then nothing is allowed", err)
	}
	return "there is no policy, so nothing is allowed"
}

// unknownSelectorError returns the error for a selector that matches nothing.
func (n nameResolver) unknownSelectorError(s policy.Selector) error {
	switch s.Kind {
	case policy.InGroup:
		return fault.New(fault.NotFound, "the policy has no %s", s).Try("warren policy show").Says(fault.NoSuchName, fmt.Sprint(s))
	case policy.WithTag:
		return fault.New(fault.NotFound, "no device has %s, and the policy does not mention it", s).Try("warren devices --count-by tags").
			Says(fault.NoSuchName, fmt.Sprint(s))
	case policy.OfCustomer:
		return fault.New(fault.NotFound, "nothing belongs to %s", s).Try("warren customers").Says(fault.NoSuchName, fmt.Sprint(s))
	case policy.AtSite:
		return fault.New(fault.NotFound, "nothing belongs to %s", s).Try("warren devices --count-by site").Says(fault.NoSuchName, fmt.Sprint(s))
	case policy.Name, policy.Everyone, policy.InRole: // handled below
	}

	if strings.Contains(s.Name, ".") {
		return fault.New(fault.NotFound, "there is no adopted host called %q", s.Name).Try("warren gateway hosts").Says(fault.NoSuchName, s.Name)
	}
	if _, ok := n.log.TechnicianByName(s.Name); ok {
		return fault.New(fault.NotFound, "%s is a technician, not a machine", s.Name).Try("warren devices")
	}
	return fault.New(fault.NotFound, "there is no technician or device called %q", s.Name).Try("warren technicians, warren devices").Says(fault.NoSuchName, s.Name)
}

// checkArgumentOrder refuses a question that names the machine before the technician.
func (n nameResolver) checkArgumentOrder(req *warrenv1.ExplainRequest) error {
	person, isPerson := n.log.TechnicianByName(req.GetDst())
	_, srcIsPerson := n.log.TechnicianByName(req.GetSrc())
	machine, err := directory.Find(n.log, req.GetSrc())
	_, dstErr := directory.Find(n.log, req.GetDst())
	srcIsOnlyMachine := err == nil && !srcIsPerson
	dstIsOnlyPerson := isPerson && dstErr != nil
	if !srcIsOnlyMachine || !dstIsOnlyPerson {
		return nil
	}
	return fault.New(fault.NotFound, "%s is a technician, and %s a machine: the technician comes first", person.Name, machine.Name).
		Try("warren policy explain %s %s %s", person.Name, machine.Name, req.GetVerb())
}

// nameResolver turns the names that users type for machines and technicians into policy selectors.
type nameResolver struct{ log trust.Shown }

// resolveSrc returns the selector for arg, a technician or a machine. If that member has lost all
// access, for example by revocation or expiry, denials has the reasons.
func (n nameResolver) resolveSrc(arg string) (selector string, denials []string) {
	// A name can be used again after a revocation, so prefer the holder who is not revoked.
	var holder *trust.Technician
	for _, t := range n.log.Technicians() {
		if t.Name == arg {
			holder = &t
			if !t.Revoked {
				break
			}
		}
	}

	switch {
	case holder == nil:
		return n.resolveDst(arg)
	case holder.Revoked:
		return arg, []string{fmt.Sprintf("technician %s was revoked", arg)}
	case !holder.NotAfter.IsZero() && !time.Now().Before(holder.NotAfter):
		return arg, []string{fmt.Sprintf("the membership of technician %s expired on %s", arg, holder.NotAfter.UTC().Format(time.DateOnly))}
	}
	return arg, nil
}

// resolveDst returns the selector for arg, which cannot be a technician. If arg is a machine that
// has lost all access, denials has the reasons.
func (n nameResolver) resolveDst(arg string) (selector string, denials []string) {
	d, err := directory.Find(n.log, arg)
	if err != nil {
		if arg = strings.TrimSpace(arg); strings.Contains(arg, ".") {
			arg, _ = dns.Short(n.log, arg) // strips the mesh's domain
		}
		return arg, nil // a selector, a resource, or a name that only the policy knows
	}

	members, _ := policy.Members(n.log, time.Now())
	switch {
	case d.Revoked:
		denials = []string{fmt.Sprintf("device %s was revoked", d.Name)}
	case !slices.ContainsFunc(members.Devices, func(m policy.Device) bool { return m.ID == d.ID }):
		denials = []string{fmt.Sprintf("the membership of device %s has expired or not begun", d.Name)}
		if isStockClient := d.Client != nil; isStockClient { // plain WireGuard, behind a gateway
			denials = []string{fmt.Sprintf("client %s has expired, or has lost its gateway", d.Name)}
		}
		if members.Clock.Behind() {
			denials = append(denials, "this machine's clock is before its trust log, which stops all access that has an end")
		}
	}
	return d.Name, denials
}

// Compare lists the rights that a policy file would add and remove. It implements MeaningService.
func (s meaningService) Compare(ctx context.Context, req *warrenv1.CompareRequest) (*warrenv1.CompareResponse, error) {
	current := memberOf(ctx).shownPolicy(ctx)
	text, p, _, err := current.parseReplacement(req.GetPolicy())
	if err != nil {
		return nil, err
	}

	before := current.rules
	if current.isExcerpt { // the caller sees only an excerpt, so their file must be based on it
		if before, err = policy.Parse(current.text); err != nil {
			return nil, err
		}
	}

	diff := policy.Compare(before, p, current.members)
	onSources := policy.CompareSources(before, p, current.log, current.sources(), time.Now())
	diff.Allowed = append(diff.Allowed, onSources.Allowed...)
	diff.Denied = append(diff.Denied, onSources.Denied...)
	return &warrenv1.CompareResponse{
		Allowed: records.ChangesOf(diff.Allowed), Denied: records.ChangesOf(diff.Denied),
		Revision: current.revision, SameText: bytes.Equal(current.text, text),
		Devices: uint32(len(current.members.Devices)), Keys: records.HandedKeysOf(policy.KeysHandedOver(before, p, current.members)),
	}, nil
}

// History implements MeaningService.
func (s meaningService) History(ctx context.Context, _ *warrenv1.HistoryRequest) (*warrenv1.HistoryResponse, error) {
	m := memberOf(ctx)
	return &warrenv1.HistoryResponse{Revisions: policyHistory(m.View.Now().Log, m.visibleLog())}, nil
}

// policyHistory returns every policy revision in log, newest first. It names only the authors in
// visible.
func policyHistory(log *trust.Log, visible trust.Shown) []*warrenv1.PolicyRevision {
	var out []*warrenv1.PolicyRevision
	for s := range log.Stream(0) {
		var e warrenv1.Entry
		if proto.Unmarshal(s.GetPayload(), &e) != nil || e.GetPolicy() == nil {
			continue
		}

		revision := &warrenv1.PolicyRevision{
			Revision: e.GetPolicy().GetRevision(), Time: e.GetTime(), Hash: hex.EncodeToString(e.GetPolicy().GetHash()),
		}
		for _, sig := range s.GetSignatures() {
			if t, ok := visible.Technician(sig.GetKey()); ok {
				revision.Authors = append(revision.Authors, t.Name)
			}
		}
		out = append(out, revision)
	}

	slices.Reverse(out)
	return out
}
