package sources

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/source"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/records"
)

// Save adds or replaces a source.
func (s *Sources) Save(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.SourceStatus, error) {
	var old *Listed
	req, err := s.withUniqueName(ctx, req)
	if err == nil {
		req, old, err = s.resolveReplace(ctx, req)
	}
	if err == nil {
		err = checkName(req, s.view.Now().Log)
	}
	if err != nil {
		return nil, err
	}

	draft, err := s.buildSource(ctx, req)
	if err != nil {
		return nil, err
	}
	if old != nil && isSameSource(draft, old.Signed.Source) {
		old.Unchanged = true
		return old.SourceStatus, nil
	}

	v, err := s.writeSource(ctx, draft, req.GetRevision(), req.GetDryRun())
	if err != nil {
		return nil, err
	}

	status := &agentlessv1.SourceStatus{
		Revision: v.GetRevision(), Author: v.GetAuthor(), Time: v.GetTime(), State: "unknown", Reason: "it has not been polled yet",
		Device: fleet.DeviceID(draft.GetId(), ""), UniqueRevision: v.GetUniqueRevision(),
	}
	if !source.HasDeviceSet(draft) {
		status.Devices = 1
	}
	describeSource(status, draft, s.view.Shown(s.caller.Self))
	return status, nil
}

// writeSource signs and stores a source, provided that its stored revision is ifRevision. For a new
// source, ifRevision is 0.
func (s *Sources) writeSource(ctx context.Context, draft *agentlessv1.Source, ifRevision uint64, dryRun bool) (*fleetv1.DocumentVersion, error) {
	doc, err := s.documents.SourceDraft(draft)
	if err != nil {
		return nil, err
	}
	w, err := s.documents.NewWriter(ctx, doc)
	if err != nil {
		return nil, err
	}

	w.IfRevision = &ifRevision
	w.DryRun = dryRun
	return w.Write(ctx)
}

func checkName(req *agentlessv1.SaveRequest, log *trust.Log) error {
	name := req.GetSource().GetName()
	switch usedBy := records.Names(log)[name]; {
	// In a selector, "true" and "false" are search expressions, so they cannot be names.
	case !identity.ValidName(name) || name == "true" || name == "false":
		return fault.New(fault.Invalid, "a source cannot be called %.70q", name).Try("1 to %d of a-z, 0-9 and -, such as core-switch", identity.MaxName).
			Says(fault.BadName, name)
	case usedBy != "" && req.GetRevision() == 0:
		return fault.New(fault.Conflict, "%q is the name of %s", name, usedBy).Try("another name, such as %s-%s", name, req.GetSource().GetKind()).
			Says(fault.NameInUse, name)
	}
	return nil
}

// buildSource checks a request, and turns it into the source that is to be signed: with an
// ID, defaults, pollers and the sealed secret.
func (s *Sources) buildSource(ctx context.Context, req *agentlessv1.SaveRequest) (*agentlessv1.Source, error) {
	who, err := s.caller.WhoManager(ctx)
	if err != nil {
		return nil, err
	}

	// A request with a revision changes a stored source. If that source is gone, CheckRevision
	// reports the conflict.
	var previous *agentlessv1.Source
	if req.GetRevision() != 0 {
		old, err := s.getByName(ctx, req.GetSource().GetName())
		if fault.KindOf(err) == fault.NotFound {
			err = documents.CheckRevision(document.Source, req.GetSource().GetName(), nil, &req.Revision)
		}
		if err != nil {
			return nil, err
		}
		previous = old.Signed.Source
		if err := checkMayChange(who, previous); err != nil {
			return nil, err
		}
	}

	requested := req.GetSource()
	log := s.view.Now().Log
	kind := source.KindOf(requested.GetKind())
	built := &agentlessv1.Source{
		Id: cmp.Or(previous.GetId(), hex.EncodeToString(randomBytes(fleet.SourceIDLength/2))), Name: requested.GetName(), Kind: requested.GetKind(),
		Target: strings.TrimSpace(requested.GetTarget()), Site: strings.TrimSpace(requested.GetSite()), Customer: strings.TrimSpace(requested.GetCustomer()),
		Tags: slices.Compact(slices.Sorted(slices.Values(requested.GetTags()))), Options: maps.Clone(requested.GetOptions()),
		EveryMs: cmp.Or(requested.GetEveryMs(), uint32(source.DefaultInterval(kind).Milliseconds())), Added: cmp.Or(previous.GetAdded(), time.Now().UnixMilli()),
	}
	maps.DeleteFunc(built.Options, func(_, value string) bool { return value == "" })

	if err := checkAgainstKind(kind, built); err != nil {
		return nil, err
	}
	if err := checkLabels(built); err != nil {
		return nil, err
	}

	if err := s.assignCustomerAndPollers(ctx, built, previous, requested.GetPollers()); err != nil {
		return nil, err
	}
	if err := setDelegated(who, built, previous, len(req.GetSecret()) > 0, log); err != nil {
		return nil, err
	}

	// An absent secret keeps the stored one, whereas an empty secret removes it.
	if req.Secret == nil && previous.GetSecret() != nil {
		return built, keepSecret(built, previous, log)
	}
	id, err := s.secretID(ctx, req, built.GetId())
	if err != nil {
		return nil, err
	}
	return built, sealSecret(built, kind, id, req.GetSecret(), log)
}

// checkAgainstKind is source.Check with a code that tells the console which field is wrong.
func checkAgainstKind(kind *agentlessv1.Kind, s *agentlessv1.Source) error {
	err := source.Check(kind, s)
	switch wrong, ok := errors.AsType[source.FieldError](err); {
	case !ok:
		return err
	case wrong.Option == "":
		return fault.Of(err).Says(fault.BadTarget, kind.GetExample())
	default:
		return fault.Of(err).Says(fault.BadOption, wrong.Option)
	}
}

// checkLabels checks the site, the customer and the tags of a source.
func checkLabels(s *agentlessv1.Source) error {
	if !identity.ValidText(s.GetSite(), trust.MaxText) || !identity.ValidText(s.GetCustomer(), trust.MaxText) {
		return fault.New(fault.Invalid, "a site or customer has to be printable text of at most %d bytes", trust.MaxText).Try("a shorter one").
			Says(fault.TextTooLong, strconv.Itoa(trust.MaxText))
	}
	if len(s.GetTags()) > trust.MaxTags {
		return fault.New(fault.Invalid, "a source can have at most %d tags", trust.MaxTags).Try("fewer").Says(fault.TooMany, strconv.Itoa(trust.MaxTags))
	}
	for _, tag := range s.GetTags() {
		if !identity.ValidName(tag) {
			return fault.New(fault.Invalid, "%.70q cannot be a tag", tag).Try("a-z, 0-9 and -, without tag: in front").Says(fault.BadTag, tag)
		}
	}
	return nil
}

// assignPollers sets the pollers and the site of a source. pollerNames has the names or IDs that
// the user gave. A source with neither pollers nor a site gets the site that defaultSite finds. A
// new source without a customer gets the customer of its site's gateways, if they all have the
// same. It is an error if no machine could poll the source.
func assignPollers(s *agentlessv1.Source, pollerNames []string, isNew bool, log trust.Shown) error {
	for _, nameOrID := range pollerNames {
		d, err := directory.Find(log, nameOrID)
		switch {
		case err != nil:
			return err
		case d.Gone() && !isNew && nameOrID == d.ID.String(): // a former poller is dropped without an error
		case d.Unconfirmed:
			return fault.New(fault.Invalid, "%s cannot be a poller while it is unconfirmed", d.Name).Try("warren approve %s", d.Name).Says(fault.BadPoller, d.Name)
		case !records.CanPoll(d):
			return fault.New(fault.Invalid, "%s cannot be a poller: it is a private machine, a WireGuard client or revoked", d.Name).Try("a managed Linux member").
				Says(fault.BadPoller, d.Name)
		case !slices.Contains(s.GetPollers(), d.ID.String()):
			s.Pollers = append(s.Pollers, d.ID.String())
		}
	}
	if len(s.GetPollers()) > source.MaxPollers {
		return fault.New(fault.Invalid, "a source can have at most %d pollers", source.MaxPollers).Try("two, of which one polls at a time").
			Says(fault.TooMany, strconv.Itoa(source.MaxPollers))
	}

	if len(pollerNames) == 0 && s.GetSite() == "" {
		s.Site = defaultSite(hostOf(s), log, func(trust.Device) bool { return true })
	}
	gateways := log.Gateways(trust.SiteLabel(s.GetSite()))
	if len(gateways) > 0 {
		// Use the gateways' spelling, so that the selector site:S matches them and the source.
		s.Site = gateways[0].Site
		mixedCustomers := slices.ContainsFunc(gateways, func(d trust.Device) bool { return d.Customer != gateways[0].Customer })
		if isNew && !mixedCustomers {
			s.Customer = cmp.Or(s.GetCustomer(), gateways[0].Customer)
		}
	}

	switch {
	case len(records.Pollers(s, log)) > 0:
		return nil
	case s.GetSite() == "" || len(pollerNames) > 0:
		return fault.New(fault.Invalid, "the source has no poller").Try("--site S, whose gateways then poll, or --poller NODE").Says(fault.NoPoller)
	}
	return fault.New(fault.Invalid, "the site %q has no gateway that could poll", s.GetSite()).Try("--poller NODE, or warren gateway --help").Says(fault.NoPoller)
}

// defaultSite returns the label of the only site with a route to host, or else of the only site
// with a gateway, or else "". It considers only the gateways for which isEligible is true.
func defaultSite(host string, log trust.Records, isEligible func(gateway trust.Device) bool) string {
	address, _ := netip.ParseAddr(host)
	var sitesWithRoute, allSites []string
	for d := range log.Devices() {
		label := trust.SiteLabel(d.Site)
		isUnsuitable := !d.IsGateway() || d.Revoked || !isEligible(d)
		if isUnsuitable || slices.Contains(allSites, label) {
			continue
		}

		allSites = append(allSites, label)
		site, _ := log.Site(label)
		if _, ok := site.RouteOf(address); ok {
			sitesWithRoute = append(sitesWithRoute, label)
		}
	}

	for _, sites := range [][]string{sitesWithRoute, allSites} {
		if len(sites) == 1 {
			return sites[0]
		}
	}
	return ""
}

// hostOf returns the host name or address that a source polls, or "" for a subnet.
func hostOf(s *agentlessv1.Source) string {
	target, _ := source.ParseTarget(source.KindOf(s.GetKind()), s.GetTarget())
	return target.Host
}

// sealSecret encrypts a secret for each of the source's pollers, and stores the copies in s. An
// empty secret means that the source has none.
func sealSecret(s *agentlessv1.Source, kind *agentlessv1.Kind, id, secret []byte, log *trust.Log) (err error) {
	switch {
	case len(secret) == 0 && kind.GetNeedsSecret():
		return fault.New(fault.Invalid, "a %s source needs a secret: %s", kind.GetName(), kind.GetSecret()).Because(client.SecretNeeded).Try("--secret-file FILE").
			Says(fault.SecretMissing)
	case len(secret) == 0:
		return nil
	case kind.GetSecret() == "":
		return fault.New(fault.Invalid, "a %s source takes no secret", kind.GetName()).Try("again without one")
	case len(secret) > source.MaxSecret:
		return fault.New(fault.Invalid, "a secret can have at most %d bytes", source.MaxSecret).Try("a file that holds only %s", kind.GetSecret()).
			Says(fault.TextTooLong, strconv.Itoa(source.MaxSecret))
	}

	s.Secret = &agentlessv1.Secret{Id: id, Sealed: map[string][]byte{}}
	for _, d := range records.Pollers(s, log) {
		if s.Secret.Sealed[d.ID.String()], err = source.Seal(s, d.Key, secret); err != nil {
			return err
		}
	}
	return nil
}

// keepSecret copies the sealed secret from the previous revision, since this machine cannot decrypt
// it to seal it again. At least one former poller has to stay, which then passes the secret on to
// the new pollers.
func keepSecret(s, previous *agentlessv1.Source, log *trust.Log) error {
	s.Secret = &agentlessv1.Secret{Id: previous.GetSecret().GetId(), Sealed: map[string][]byte{}}
	if s.GetDelegated() != previous.GetDelegated() {
		return fault.New(fault.Invalid, "a manager gave the secret, and it is bound to their customer's own pollers").Because(client.SecretNeeded).Try("again with --secret-file FILE").
			Says(fault.SecretBound)
	}
	if source.Binding(s) != source.Binding(previous) {
		return fault.New(fault.Invalid, "the secret is bound to the target, the user and the certificate, and one of them changes").Because(client.SecretNeeded).Try("again with --secret-file FILE").
			Says(fault.SecretBound)
	}

	formerPollers := records.Pollers(previous, log)
	holderStays := false
	for _, d := range records.Pollers(s, log) {
		if sealed := previous.GetSecret().GetSealed()[d.ID.String()]; sealed != nil {
			s.Secret.Sealed[d.ID.String()] = sealed
			holderStays = true
		}
		// A former poller without a sealed copy may have received the secret from another poller.
		if slices.ContainsFunc(formerPollers, func(f trust.Device) bool { return f.ID == d.ID }) {
			holderStays = true
		}
	}

	if !holderStays {
		return fault.New(fault.Invalid, "none of the pollers that hold the secret stays").Because(client.SecretNeeded).Try("again with --secret-file FILE").
			Says(fault.SecretBound)
	}
	return nil
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails
	return b
}
