package monitoring

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/recurring"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/caller"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/fault"
)

const (
	defaultSilence = 2 * time.Hour
	// maxSilence bounds how long a silence lasts, and how far ahead it begins.
	maxSilence = 366 * 24 * time.Hour
	// acknowledgedFor is how long an acknowledgement without an end is kept.
	acknowledgedFor  = 30 * 24 * time.Hour
	maxSilenceReason = 512
	// maxSilenced bounds the machines that one silence lists.
	maxSilenced = 3000
)

type silenceService struct{ monitor *monitor }

// keptSilence is a silence with the document that holds it.
type keptSilence struct {
	*fleetv1.Silence
	document *fleetv1.DocumentVersion
}

// silences lists those that have not ended, and gives the controller's clock: a
// silence of two hours lasts that long whatever this machine's says.
func (m *monitor) silences(ctx context.Context) ([]keptSilence, time.Time, error) {
	stored, err := m.documents.Read(ctx, fleet.SilenceDocument, nil)
	var out []keptSilence
	for _, v := range stored.Versions {
		if one := (keptSilence{&fleetv1.Silence{}, v}); proto.Unmarshal(v.GetBody(), one.Silence) == nil {
			out = append(out, one)
		}
	}
	return out, stored.Now, err
}

// alerts lists those whose id has a prefix.
func (m *monitor) alerts(ctx context.Context, prefix string) ([]*fleetv1.Alert, error) {
	c, err := controller.ClientFor(ctx, m.caller, m.controllers, fleetv1connect.NewAlertServiceClient)
	if err != nil {
		return nil, err
	}
	r, err := c.List(ctx, &fleetv1.ListAlertsRequest{Id: prefix})
	return r.GetAlerts(), err
}

func (m *monitor) findAlert(ctx context.Context, prefix string) (*fleetv1.Alert, error) {
	if prefix == "" {
		return nil, fault.New(fault.Invalid, "the alert's id is empty").Try("warren alerts")
	}
	found, err := m.alerts(ctx, strings.ToLower(prefix))
	if err != nil {
		return nil, err
	}
	return client.OneAlert(found, prefix)
}

// silencer returns the calling technician, if the terms of a silence are acceptable.
func (s silenceService) silencer(ctx context.Context, durationMs int64, reason string) (trust.Technician, error) {
	switch {
	case durationMs < 0 || durationMs > maxSilence.Milliseconds():
		return trust.Technician{}, fault.New(fault.Invalid, "the duration must be positive and at most a year").Try("2h, or 7d")
	case !identity.ValidText(reason, maxSilenceReason):
		return trust.Technician{}, fault.New(fault.Invalid, "the reason must be one line of at most %d bytes", maxSilenceReason).Try("a shorter one")
	}
	author, err := s.monitor.caller.Who(ctx)
	if err != nil {
		return author, err
	}
	return author, documents.CheckMayWrite(s.monitor.machine.View, author, fleet.SilenceDocument, "")
}

// checkHolds refuses a silence or an acknowledgement that controllers would ignore, because its author
// only monitors what the alert is about.
func (m *monitor) checkHolds(ctx context.Context, author trust.Technician, silence *fleetv1.Silence, now time.Time) error {
	rights := m.machine.View.MonitorRights(author)
	if !rights.Applies() {
		return nil
	}

	draft := keptSilence{silence, &fleetv1.DocumentVersion{Author: author.Name, Time: now.UnixMilli()}}
	roster := controller.Scopes(m.machine.View.Now(), now).With(m.agentless(ctx, draft).Agentless)
	effective, holds := draft.inEffect(roster)
	switch {
	case holds && len(effective.GetMachines()) == len(silence.GetMachines()):
		return nil
	case !rights.Write.None() && !fleet.MonitorWriteAllows(silence, now.UnixMilli()):
		return fault.New(fault.Denied, "%s can silence this alert for at most a day", author.Name).Try("a shorter time")
	}
	return caller.ReadOnly(author)
}

// Acknowledge implements SilenceService.
func (s silenceService) Acknowledge(ctx context.Context, req *fleetv1.SilenceAlertRequest) (*fleetv1.SilenceEntry, error) {
	return s.silenceAlert(ctx, fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT, req, req.GetDurationMs())
}

// Silence implements SilenceService.
func (s silenceService) Silence(ctx context.Context, req *fleetv1.SilenceAlertRequest) (*fleetv1.SilenceEntry, error) {
	return s.silenceAlert(ctx, fleetv1.SilenceKind_SILENCE_KIND_SILENCE, req, cmp.Or(req.GetDurationMs(), defaultSilence.Milliseconds()))
}

// silenceAlert replaces the technician's own entry of that kind for the alert, if any.
func (s silenceService) silenceAlert(ctx context.Context, kind fleetv1.SilenceKind, req *fleetv1.SilenceAlertRequest, durationMs int64) (*fleetv1.SilenceEntry, error) {
	m := s.monitor
	author, err := s.silencer(ctx, durationMs, req.GetReason())
	if err != nil {
		return nil, err
	}
	alert, err := m.findAlert(ctx, req.GetAlert())
	if err != nil {
		return nil, err
	}
	if kind == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT && alert.GetResolvedAt() != 0 {
		return nil, fault.New(fault.Conflict, "alert %s is already resolved", alert.GetId()).Try("warren alerts")
	}
	existing, now, err := m.silences(ctx)
	if err != nil {
		return nil, err
	}
	silence := &fleetv1.Silence{Kind: kind, Alert: alert.GetId(), Since: alert.GetSince(), Reason: req.GetReason()}
	if durationMs > 0 {
		silence.End = now.UnixMilli() + durationMs
	}
	// The machines, or the register that has the row, decide who is shown the entry.
	if alert.GetRow() != "" {
		silence.Register = new(alert.GetCustomer())
	}
	if alert.GetNode() != "" {
		silence.Machines = []string{alert.GetNode()}
	}
	for _, machine := range alert.GetMachines()[:min(len(alert.GetMachines()), maxSilenced)] {
		silence.Machines = append(silence.Machines, machine.GetNode())
	}
	if err := m.checkHolds(ctx, author, silence, now); err != nil {
		return nil, err
	}
	id := newSilenceID()
	for _, old := range existing {
		if old.GetKind() == kind && old.GetAlert() == alert.GetId() && old.document.GetAuthor() == author.Name {
			id = old.document.GetName()
		}
	}
	kept, err := m.keep(ctx, id, silence, now)
	if err != nil {
		return nil, err
	}
	return kept.entry(m, m.agentless(ctx, kept), alert, now), nil
}

func newSilenceID() string {
	var id [6]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

func (m *monitor) keep(ctx context.Context, id string, silence *fleetv1.Silence, now time.Time) (keptSilence, error) {
	body, err := proto.Marshal(silence)
	if err != nil {
		return keptSilence{}, err
	}
	expires := time.UnixMilli(cmp.Or(silence.GetEnd(), now.Add(acknowledgedFor).UnixMilli()))
	if silence.GetEvery() != "" {
		expires = time.Time{}
	}
	v, err := m.documents.Write(ctx, document.Draft{Kind: fleet.SilenceDocument, Name: id, Customer: m.customerOf(ctx, silence), Body: body, Expires: expires}, nil)
	return keptSilence{silence, v}, err
}

// customerOf returns the code of the one customer whom a silence concerns, or "".
func (m *monitor) customerOf(ctx context.Context, silence *fleetv1.Silence) string {
	if silence.Register != nil || len(silence.GetTags()) > 0 { // any customer may get a tag
		return documents.OnlyCustomer(silence.GetRegister())
	}

	labels := slices.Clone(silence.GetCustomers())
	for _, site := range silence.GetSites() {
		labels = append(labels, documents.CustomerOfSite(site))
	}
	polled := sync.OnceValue(func() *fleet.Roster { return m.agentless(ctx, keptSilence{Silence: silence}) })
	for _, id := range silence.GetMachines() {
		if fleet.SourceOf(id) != "" {
			labels = append(labels, polled().Machine(id).GetCustomer())
			continue
		}
		node, _ := identity.ParseNodeID(id) // an unknown machine has no customer
		member, _ := m.machine.Shown().Device(node)
		labels = append(labels, member.Customer)
	}
	return documents.OnlyCustomer(labels...)
}

// Maintenance implements SilenceService.
func (s silenceService) Maintenance(ctx context.Context, req *fleetv1.MaintenanceRequest) (*fleetv1.SilenceEntry, error) {
	m := s.monitor
	author, err := s.silencer(ctx, req.GetDurationMs(), req.GetReason())
	if err != nil {
		return nil, err
	}
	if m.machine.View.MonitorRights(author).Observer {
		return nil, caller.ReadOnly(author)
	}
	window := &fleetv1.Silence{Kind: fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, Start: req.GetStart(), Reason: req.GetReason()}
	if err := m.cover(ctx, author, window, req.GetSelector()); err != nil {
		return nil, err
	}
	id := newSilenceID()
	stored, err := m.documents.Read(ctx, fleet.SilenceDocument, &id)
	if err != nil {
		return nil, err
	}
	now := stored.Now
	if req.GetEvery() != "" {
		window.Every = req.GetEvery()
		window.Zone = cmp.Or(req.GetZone(), "UTC")
		window.DurationMs = cmp.Or(req.GetDurationMs(), defaultSilence.Milliseconds())
		err = checkRecurrence(window, now)
	} else {
		window.End = cmp.Or(req.GetStart(), now.UnixMilli()) + cmp.Or(req.GetDurationMs(), defaultSilence.Milliseconds())
	}
	switch {
	case err != nil:
		return nil, err
	case req.GetStart() > now.Add(maxSilence).UnixMilli():
		return nil, fault.New(fault.Invalid, "the window would begin more than a year from now").Try("an earlier start")
	case req.GetEvery() == "" && window.GetEnd() <= now.UnixMilli():
		return nil, fault.New(fault.Invalid, "the window would already be over").Try("a later start")
	}
	kept := keptSilence{window, &fleetv1.DocumentVersion{Author: author.Name, Time: now.UnixMilli()}}
	if !req.GetDryRun() {
		if kept, err = m.keep(ctx, id, window, now); err != nil {
			return nil, err
		}
	}
	return kept.entry(m, m.agentless(ctx, kept), nil, now), nil
}

// checkRecurrence refuses a recurring window that makes no sense.
func checkRecurrence(window *fleetv1.Silence, now time.Time) error {
	r, err := recurring.Read(window, now)
	if err == nil {
		err = r.Check()
	}
	if err != nil {
		return fault.New(fault.Invalid, "%v", err).Try("--every '0 22 * * sun' --for 2h --zone Europe/Berlin")
	}
	return nil
}

// cover enters a selector into a window. Tags, sites and customers stay what they
// are, so that they cover machines that come later; all else is resolved now.
func (m *monitor) cover(ctx context.Context, author trust.Technician, window *fleetv1.Silence, selector []string) error {
	if len(selector) == 0 || slices.ContainsFunc(selector, func(word string) bool { return strings.TrimSpace(word) == "" }) {
		return fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, site:S or customer:C")
	}
	readable := map[string]bool{} // the machines on which the author's silences count
	for _, place := range m.devices.Places(author) {
		readable[place.GetDevice()] = slices.ContainsFunc(place.GetVerbs(), func(verb string) bool { return verb != "ping" })
	}
	f := m.devices.Finder(ctx)
	all, _ := f.WithAgentless(ctx, f.All(ctx))          // without a controller the window cannot be stored either
	operatesPolled := func(string) bool { return true } // a person finds only those that they may read
	if m.machine.View.MonitorRights(author).Applies() {
		operatesPolled = controller.Scopes(m.machine.View.Now(), time.Now()).With(m.agentless(ctx).Agentless).ScopeOf(author.Name).Operates
	}
	isOutOfReach := func(d search.Device) bool {
		if d.Agentless() {
			return !operatesPolled(d.Record.GetId())
		}
		return !readable[d.Record.GetId()]
	}
	for _, word := range selector {
		devices, err := covered(ctx, f, word, all)
		if err != nil {
			return err
		}
		if len(devices) == 0 {
			return fault.New(fault.NotFound, "no machine matches %.80q", word).Try("warren devices")
		}
		if devices = slices.DeleteFunc(devices, isOutOfReach); len(devices) == 0 {
			return fault.New(fault.Denied, "the policy grants you no access to %.80q", word).Try("ask an admin")
		}
		for _, d := range devices {
			switch tag, isTag := strings.CutPrefix(word, "tag:"); {
			case isTag && slices.Contains(d.Record.GetTags(), tag):
				window.Tags = append(window.Tags, tag)
			case strings.HasPrefix(word, "site:"):
				window.Sites = append(window.Sites, d.Record.GetSite())
			case strings.HasPrefix(word, "customer:"):
				window.Customers = append(window.Customers, d.Record.GetCustomer())
			default:
				window.Machines = append(window.Machines, d.Record.GetId())
			}
		}
	}
	for _, list := range []*[]string{&window.Tags, &window.Sites, &window.Customers, &window.Machines} {
		slices.Sort(*list)
		*list = slices.Compact(*list)
	}
	if n := len(window.GetMachines()); n > maxSilenced {
		return fault.New(fault.Invalid, "the selector names %d machines, but a window may list at most %d", n, maxSilenced).Try("tag:T, site:S, customer:C, or the name of a source")
	}
	return nil
}

// List implements SilenceService. It gives only what has an effect.
func (s silenceService) List(ctx context.Context, _ *fleetv1.ListSilencesRequest) (*fleetv1.ListSilencesResponse, error) {
	return s.monitor.listSilences(ctx, keptSilence.inEffect)
}

// listSilences passes each entry through shown, which may narrow it or leave it out.
func (m *monitor) listSilences(ctx context.Context, shown func(keptSilence, *fleet.Roster) (keptSilence, bool)) (*fleetv1.ListSilencesResponse, error) {
	all, now, err := m.silences(ctx)
	if err != nil {
		return nil, err
	}
	var polled *fleet.Roster
	if len(all) > 0 {
		polled = m.agentless(ctx, all...)
	}
	// A machine that cannot read the policy does not know who may read what.
	if v := m.machine.View.Now(); len(all) > 0 && v.PolicyErr == nil {
		roster := controller.Scopes(v, now).With(polled.Agentless)
		stored := all
		all = nil
		for _, one := range stored {
			if one, ok := shown(one, roster); ok {
				all = append(all, one)
			}
		}
	}
	alerts, err := m.alerts(ctx, "") // the list is of use without them, too
	known := err == nil
	byID := map[string]*fleetv1.Alert{}
	for _, a := range slices.Backward(alerts) {
		byID[a.GetId()] = a
	}
	out := &fleetv1.ListSilencesResponse{}
	for _, one := range all {
		alert := byID[one.GetAlert()]
		spent := one.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT && known &&
			(alert.GetAcknowledgedBy() == "" || alert.GetResolvedAt() != 0)
		if !spent {
			out.Silences = append(out.Silences, one.entry(m, polled, alert, now))
		}
	}
	slices.SortStableFunc(out.Silences, func(a, b *fleetv1.SilenceEntry) int { return cmp.Compare(a.GetStart(), b.GetStart()) })
	return out, nil
}

// End implements SilenceService. It also ends an entry that has no effect at present,
// since that would come back with its author's access.
func (s silenceService) End(ctx context.Context, req *fleetv1.EndSilenceRequest) (*fleetv1.SilenceEntry, error) {
	if _, err := s.silencer(ctx, 0, ""); err != nil {
		return nil, err
	}
	all, err := s.monitor.listSilences(ctx, func(k keptSilence, _ *fleet.Roster) (keptSilence, bool) { return k, true })
	if err != nil {
		return nil, err
	}
	prefix := strings.ToLower(req.GetId())
	found := slices.DeleteFunc(all.GetSilences(), func(e *fleetv1.SilenceEntry) bool {
		return prefix == "" || !strings.HasPrefix(e.GetId(), prefix) && !strings.HasPrefix(e.GetAlert(), prefix)
	})
	switch {
	case len(found) == 0:
		return nil, fault.New(fault.NotFound, "no silence has the id %.40q", req.GetId()).Try("warren alerts silences")
	case len(found) > 1:
		return nil, fault.New(fault.Invalid, "%d entries match %q", len(found), req.GetId()).Try("an id from warren alerts silences")
	}
	v, err := s.monitor.documents.Delete(ctx, fleet.SilenceDocument, found[0].GetId())
	if err != nil {
		return nil, err
	}
	found[0].End = v.GetTime()
	return found[0], nil
}

// entry is the silence as people see it, with those of its devices without an agent that
// are in polled. alert may be nil.
func (k keptSilence) entry(m *monitor, polled *fleet.Roster, alert *fleetv1.Alert, now time.Time) *fleetv1.SilenceEntry {
	e := &fleetv1.SilenceEntry{
		Id: k.document.GetName(), Kind: strings.ToLower(strings.TrimPrefix(k.GetKind().String(), "SILENCE_KIND_")),
		Alert: k.GetAlert(), AlertName: alert.GetName(), Author: k.document.GetAuthor(),
		Start: cmp.Or(k.GetStart(), k.document.GetTime()), End: k.GetEnd(), Reason: k.GetReason(),
		Every: k.GetEvery(), Zone: k.GetZone(),
	}
	if r, err := recurring.Read(k.Silence, time.UnixMilli(k.document.GetTime())); err == nil {
		period, next := r.Around(now)
		if !period.End.After(now) && !next.Start.IsZero() {
			period = next
		}
		e.Start, e.End = max(0, period.Start.UnixMilli()), max(0, period.End.UnixMilli())
	}
	for _, text := range k.GetMachines() {
		if id, err := identity.ParseNodeID(text); err == nil {
			e.Targets = append(e.Targets, m.devices.NameOf(id))
		} else if d := polled.Machine(text); d != nil {
			e.Targets = append(e.Targets, d.GetName())
		}
	}
	for prefix, words := range map[string][]string{"tag:": k.GetTags(), "site:": k.GetSites(), "customer:": k.GetCustomers()} {
		for _, word := range words {
			e.Targets = append(e.Targets, prefix+word)
		}
	}
	slices.Sort(e.Targets)
	return e
}
