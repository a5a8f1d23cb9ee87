package monitoring

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strconv"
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
	// maxSilence bounds how long a silence lasts, and how far in the future it may begin.
	maxSilence = 366 * 24 * time.Hour
	// acknowledgementLifetime is how long the document of an acknowledgement without an end is
	// kept.
	acknowledgementLifetime = 30 * 24 * time.Hour
	maxSilenceReason        = 512
	// maxSilencedMachines bounds the machines that one silence lists.
	maxSilencedMachines = 3000
)

// silenceService implements SilenceService on the technician's node. It manages silences,
// acknowledgements and maintenance windows. All three are a fleetv1.Silence in a signed document.
type silenceService struct{ monitor *monitor }

// storedSilence is a silence together with the document that holds it.
type storedSilence struct {
	*fleetv1.Silence
	document *fleetv1.DocumentVersion
}

// readSilences returns the silences that have not ended, and the controller's time. Callers compute
// ends from that time, so that a silence has the right length even if this machine's clock is
// wrong.
func (m *monitor) readSilences(ctx context.Context) ([]storedSilence, time.Time, error) {
	stored, err := m.documents.Read(ctx, fleet.SilenceDocument, nil)
	var out []storedSilence
	for _, v := range stored.Versions {
		if silence := (storedSilence{&fleetv1.Silence{}, v}); proto.Unmarshal(v.GetBody(), silence.Silence) == nil {
			out = append(out, silence)
		}
	}
	return out, stored.Now, err
}

// listAlerts returns the alerts whose ID begins with prefix.
func (m *monitor) listAlerts(ctx context.Context, prefix string) ([]*fleetv1.Alert, error) {
	c, err := controller.ClientFor(ctx, m.caller, m.controllers, fleetv1connect.NewAlertServiceClient)
	if err != nil {
		return nil, err
	}
	r, err := c.List(ctx, &fleetv1.ListAlertsRequest{Id: prefix})
	return r.GetAlerts(), err
}

// findAlert returns the only alert whose ID begins with prefix.
func (m *monitor) findAlert(ctx context.Context, prefix string) (*fleetv1.Alert, error) {
	if prefix == "" {
		return nil, fault.New(fault.Invalid, "the alert's id is empty").Try("warren alerts")
	}
	found, err := m.listAlerts(ctx, strings.ToLower(prefix))
	if err != nil {
		return nil, err
	}
	return client.OneAlert(found, prefix)
}

// checkRequest checks the duration and the reason of a new silence, and that the caller may write
// silences. It returns the calling technician.
func (s silenceService) checkRequest(ctx context.Context, durationMs int64, reason string) (trust.Technician, error) {
	switch {
	case durationMs < 0 || durationMs > maxSilence.Milliseconds():
		return trust.Technician{}, fault.New(fault.Invalid, "the duration must be positive and at most a year").Try("2h, or 7d")
	case !identity.ValidText(reason, maxSilenceReason):
		return trust.Technician{}, fault.New(fault.Invalid, "the reason must be one line of at most %d bytes", maxSilenceReason).Try("a shorter one").
			Says(fault.ReasonTooLong, strconv.Itoa(maxSilenceReason))
	}

	author, err := s.monitor.caller.Who(ctx)
	if err != nil {
		return author, err
	}
	return author, documents.CheckMayWrite(s.monitor.machine.View, author, fleet.SilenceDocument, "")
}

// checkTakesEffect refuses a silence or an acknowledgement that controllers would ignore. They
// ignore it if its author has only a "monitor" grant for the alert's devices or register, and that
// grant is not enough.
func (m *monitor) checkTakesEffect(ctx context.Context, author trust.Technician, silence *fleetv1.Silence, now time.Time) error {
	rights := m.machine.View.MonitorRights(author)
	// Applies is false unless the author has a "monitor" grant or is a service account. There is
	// then nothing to check.
	if !rights.Applies() {
		return nil
	}

	draft := storedSilence{silence, &fleetv1.DocumentVersion{Author: author.Name, Time: now.UnixMilli()}}
	roster := controller.Scopes(m.machine.View.Now(), now).WithAgentless(m.agentlessRoster(ctx, draft).Agentless)
	effective, hasEffect := draft.effectivePart(roster)
	// Accept the silence if it takes effect on all its machines. Otherwise, if the author's grant
	// allows writing but not this silence, say that it lasts too long. In any other case the author
	// may only read.
	switch {
	case hasEffect && len(effective.GetMachines()) == len(silence.GetMachines()):
		return nil
	case !rights.Write.None() && !fleet.MonitorWriteAllows(silence, now.UnixMilli()):
		return fault.New(fault.Denied, "%s can silence this alert for at most a day", author.Name).Try("a shorter time").Says(fault.ShortSilencesOnly)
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

// silenceAlert stores a silence or an acknowledgement of one alert. It replaces the technician's
// own earlier entry of that kind for the alert, if there is one.
func (s silenceService) silenceAlert(ctx context.Context, kind fleetv1.SilenceKind, req *fleetv1.SilenceAlertRequest, durationMs int64) (*fleetv1.SilenceEntry, error) {
	m := s.monitor
	author, err := s.checkRequest(ctx, durationMs, req.GetReason())
	if err != nil {
		return nil, err
	}

	alert, err := m.findAlert(ctx, req.GetAlert())
	if err != nil {
		return nil, err
	}
	if kind == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT && alert.GetResolvedAt() != 0 {
		return nil, fault.New(fault.Conflict, "alert %s is already resolved", alert.GetId()).Try("warren alerts").Says(fault.AlertOver)
	}

	existing, now, err := m.readSilences(ctx)
	if err != nil {
		return nil, err
	}
	silence := &fleetv1.Silence{Kind: kind, Alert: alert.GetId(), Since: alert.GetSince(), Reason: req.GetReason()}
	if durationMs > 0 {
		silence.End = now.UnixMilli() + durationMs
	}

	// Record the alert's machines, or the register that contains its row. These decide who may see
	// the entry.
	if alert.GetRow() != "" {
		silence.Register = new(alert.GetCustomer())
	}
	if alert.GetNode() != "" {
		silence.Machines = []string{alert.GetNode()}
	}
	for _, machine := range alert.GetMachines()[:min(len(alert.GetMachines()), maxSilencedMachines)] {
		silence.Machines = append(silence.Machines, machine.GetNode())
	}
	if err := m.checkTakesEffect(ctx, author, silence, now); err != nil {
		return nil, err
	}

	silenceID := newSilenceID()
	for _, old := range existing {
		if old.GetKind() == kind && old.GetAlert() == alert.GetId() && old.document.GetAuthor() == author.Name {
			silenceID = old.document.GetName()
		}
	}

	stored, err := m.writeSilence(ctx, silenceID, silence, now)
	if err != nil {
		return nil, err
	}
	return stored.toEntry(m, m.agentlessRoster(ctx, stored), alert, now), nil
}

func newSilenceID() string {
	var id [6]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// writeSilence signs and stores a silence under the given ID. The document expires when the silence
// ends, and never for a recurring window.
func (m *monitor) writeSilence(ctx context.Context, id string, silence *fleetv1.Silence, now time.Time) (storedSilence, error) {
	body, err := proto.Marshal(silence)
	if err != nil {
		return storedSilence{}, err
	}

	expires := time.UnixMilli(cmp.Or(silence.GetEnd(), now.Add(acknowledgementLifetime).UnixMilli()))
	if silence.GetEvery() != "" {
		expires = time.Time{}
	}
	v, err := m.documents.Write(ctx, document.Draft{Kind: fleet.SilenceDocument, Name: id, Customer: m.customerOf(ctx, silence), Body: body, Expires: expires}, nil)
	return storedSilence{silence, v}, err
}

// customerOf returns the code of the only customer that a silence concerns, or "" if there is no
// single customer.
func (m *monitor) customerOf(ctx context.Context, silence *fleetv1.Silence) string {
	// A silence of a register's row belongs to that register's customer. A silence with a tag has
	// no single customer, since a tag can cover the machines of any customer.
	if silence.Register != nil || len(silence.GetTags()) > 0 {
		return documents.OnlyCustomer(silence.GetRegister())
	}

	labels := slices.Clone(silence.GetCustomers())
	for _, site := range silence.GetSites() {
		labels = append(labels, documents.CustomerOfSite(site))
	}
	agentless := sync.OnceValue(func() *fleet.Roster { return m.agentlessRoster(ctx, storedSilence{Silence: silence}) })
	for _, id := range silence.GetMachines() {
		// Only a device without an agent has a source. Any other ID is that of a member.
		if fleet.SourceOf(id) != "" {
			labels = append(labels, agentless().Machine(id).GetCustomer())
			continue
		}
		node, _ := identity.ParseNodeID(id) // an unknown machine has no customer
		member, _ := m.machine.Shown().Device(node)
		labels = append(labels, member.Customer)
	}
	return documents.OnlyCustomer(labels...)
}

// Maintenance implements SilenceService. It creates a maintenance window, which may recur.
func (s silenceService) Maintenance(ctx context.Context, req *fleetv1.MaintenanceRequest) (*fleetv1.SilenceEntry, error) {
	m := s.monitor
	author, err := s.checkRequest(ctx, req.GetDurationMs(), req.GetReason())
	if err != nil {
		return nil, err
	}
	// An observer is a service account, or a person who has "monitor" but works nowhere.
	if m.machine.View.MonitorRights(author).Observer {
		return nil, caller.ReadOnly(author)
	}

	window := &fleetv1.Silence{Kind: fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, Start: req.GetStart(), Reason: req.GetReason()}
	if err := m.setWindowTargets(ctx, author, window, req.GetSelector()); err != nil {
		return nil, err
	}

	// No document has this ID yet. The request only fetches the controller's time.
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
		return nil, fault.New(fault.Invalid, "the window would begin more than a year from now").Try("an earlier start").Says(fault.TooFarAhead, "365")
	case req.GetEvery() == "" && window.GetEnd() <= now.UnixMilli():
		return nil, fault.New(fault.Invalid, "the window would already be over").Try("a later start").Says(fault.TimePassed)
	}

	result := storedSilence{window, &fleetv1.DocumentVersion{Author: author.Name, Time: now.UnixMilli()}}
	if !req.GetDryRun() {
		if result, err = m.writeSilence(ctx, id, window, now); err != nil {
			return nil, err
		}
	}
	return result.toEntry(m, m.agentlessRoster(ctx, result), nil, now), nil
}

// checkRecurrence refuses a recurring window whose schedule, time zone or duration is invalid.
func checkRecurrence(window *fleetv1.Silence, now time.Time) error {
	r, err := recurring.Parse(window, now)
	if err == nil {
		err = r.Check()
	}
	if err != nil {
		return fault.New(fault.Invalid, "%v", err).Try("--every '0 22 * * sun' --for 2h --zone Europe/Berlin")
	}
	return nil
}

// setWindowTargets fills in a window's targets from a selector. Tags, sites and customers are
// stored as such, so that they also cover machines that join later. All other words are resolved to
// machines now. It refuses a word that matches no device which the author may silence.
func (m *monitor) setWindowTargets(ctx context.Context, author trust.Technician, window *fleetv1.Silence, selector []string) error {
	if len(selector) == 0 || slices.ContainsFunc(selector, func(word string) bool { return strings.TrimSpace(word) == "" }) {
		return fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, site:S or customer:C").Says(fault.NoDevicesNamed)
	}

	// maySilence holds the members on which the author's silences take effect, by NodeID.
	maySilence := map[string]bool{}
	for _, place := range m.devices.Places(author) {
		maySilence[place.GetDevice()] = slices.ContainsFunc(place.GetVerbs(), func(verb string) bool { return verb != "ping" })
	}

	finder := m.devices.Finder(ctx)
	// An error can be ignored: without a controller the window cannot be stored either.
	all, _ := finder.WithAgentless(ctx, finder.All(ctx))
	// For an author without a "monitor" grant, the finder returns only the devices that the author
	// may silence. With such a grant it also returns devices that the author may only read.
	maySilenceAgentless := func(string) bool { return true }
	if m.machine.View.MonitorRights(author).Applies() {
		maySilenceAgentless = controller.Scopes(m.machine.View.Now(), time.Now()).WithAgentless(m.agentlessRoster(ctx).Agentless).ScopeOf(author.Name).Operates
	}
	isForbidden := func(d search.Device) bool {
		if d.Agentless() {
			return !maySilenceAgentless(d.Record.GetId())
		}
		return !maySilence[d.Record.GetId()]
	}

	for _, word := range selector {
		devices, err := resolveWord(ctx, finder, word, all)
		if err != nil {
			return err
		}
		if len(devices) == 0 {
			return fault.New(fault.NotFound, "no machine matches %.80q", word).Try("warren devices").Says(fault.NoSuchName, word)
		}
		if devices = slices.DeleteFunc(devices, isForbidden); len(devices) == 0 {
			return fault.New(fault.Denied, "the policy grants you no access to %.80q", word).Try("ask an admin").Says(fault.NotGranted)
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
	if n := len(window.GetMachines()); n > maxSilencedMachines {
		return fault.New(fault.Invalid, "the selector names %d machines, but a window may list at most %d", n, maxSilencedMachines).Try("tag:T, site:S, customer:C, or the name of a source").
			Says(fault.TooMany, strconv.Itoa(maxSilencedMachines))
	}
	return nil
}

// List implements SilenceService. It returns only the entries that have an effect.
func (s silenceService) List(ctx context.Context, _ *fleetv1.ListSilencesRequest) (*fleetv1.ListSilencesResponse, error) {
	return s.monitor.listSilences(ctx, storedSilence.effectivePart)
}

// listSilences returns the entries, sorted by their start. It passes each silence through filter,
// which may narrow it or leave it out. It also leaves out obsolete acknowledgements: those whose
// alert has resolved, or does not count as acknowledged any more.
func (m *monitor) listSilences(ctx context.Context, filter func(storedSilence, *fleet.Roster) (storedSilence, bool)) (*fleetv1.ListSilencesResponse, error) {
	all, now, err := m.readSilences(ctx)
	if err != nil {
		return nil, err
	}

	var agentless *fleet.Roster
	if len(all) > 0 {
		agentless = m.agentlessRoster(ctx, all...)
	}

	// Skip the filter if this machine cannot read the policy, since it then does not know anybody's
	// rights.
	if v := m.machine.View.Now(); len(all) > 0 && v.PolicyErr == nil {
		roster := controller.Scopes(v, now).WithAgentless(agentless.Agentless)
		unfiltered := all
		all = nil
		for _, silence := range unfiltered {
			if filtered, ok := filter(silence, roster); ok {
				all = append(all, filtered)
			}
		}
	}

	// The list is useful without the alerts too, so an error is not fatal.
	alerts, err := m.listAlerts(ctx, "")
	alertsKnown := err == nil
	byID := map[string]*fleetv1.Alert{}
	// Go backwards, so that of several alerts with one ID the first in the list wins.
	for _, a := range slices.Backward(alerts) {
		byID[a.GetId()] = a
	}

	out := &fleetv1.ListSilencesResponse{}
	for _, silence := range all {
		alert := byID[silence.GetAlert()]
		isObsolete := silence.GetKind() == fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT && alertsKnown &&
			(alert.GetAcknowledgedBy() == "" || alert.GetResolvedAt() != 0)
		if !isObsolete {
			out.Silences = append(out.Silences, silence.toEntry(m, agentless, alert, now))
		}
	}
	slices.SortStableFunc(out.Silences, func(a, b *fleetv1.SilenceEntry) int { return cmp.Compare(a.GetStart(), b.GetStart()) })
	return out, nil
}

// End implements SilenceService. It can also end an entry that has no effect at present, because
// that entry would take effect again if its author regained access.
func (s silenceService) End(ctx context.Context, req *fleetv1.EndSilenceRequest) (*fleetv1.SilenceEntry, error) {
	if _, err := s.checkRequest(ctx, 0, ""); err != nil {
		return nil, err
	}
	all, err := s.monitor.listSilences(ctx, func(k storedSilence, _ *fleet.Roster) (storedSilence, bool) { return k, true })
	if err != nil {
		return nil, err
	}

	prefix := strings.ToLower(req.GetId())
	// Keep the entries whose own ID, or whose alert's ID, begins with the prefix. An empty prefix
	// matches nothing.
	found := slices.DeleteFunc(all.GetSilences(), func(e *fleetv1.SilenceEntry) bool {
		return prefix == "" || !strings.HasPrefix(e.GetId(), prefix) && !strings.HasPrefix(e.GetAlert(), prefix)
	})
	switch {
	case len(found) == 0:
		return nil, fault.New(fault.NotFound, "no silence has the id %.40q", req.GetId()).Try("warren alerts silences").Says(fault.Gone)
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

// toEntry converts the silence to the form that people see. It names only those devices without an
// agent that are in the roster agentless. alert may be nil.
func (s storedSilence) toEntry(m *monitor, agentless *fleet.Roster, alert *fleetv1.Alert, now time.Time) *fleetv1.SilenceEntry {
	e := &fleetv1.SilenceEntry{
		Id: s.document.GetName(), Kind: strings.ToLower(strings.TrimPrefix(s.GetKind().String(), "SILENCE_KIND_")),
		Alert: s.GetAlert(), AlertName: alert.GetName(), Author: s.document.GetAuthor(),
		Start: cmp.Or(s.GetStart(), s.document.GetTime()), End: s.GetEnd(), Reason: s.GetReason(),
		Every: s.GetEvery(), Zone: s.GetZone(),
	}

	// For a recurring window, show the current period, or else the next one.
	if r, err := recurring.Parse(s.Silence, time.UnixMilli(s.document.GetTime())); err == nil {
		period, next := r.Around(now)
		if !period.End.After(now) && !next.Start.IsZero() {
			period = next
		}
		e.Start, e.End = max(0, period.Start.UnixMilli()), max(0, period.End.UnixMilli())
	}

	for _, text := range s.GetMachines() {
		if id, err := identity.ParseNodeID(text); err == nil {
			e.Targets = append(e.Targets, m.devices.NameOf(id))
		} else if d := agentless.Machine(text); d != nil {
			e.Targets = append(e.Targets, d.GetName())
		}
	}
	for prefix, words := range map[string][]string{"tag:": s.GetTags(), "site:": s.GetSites(), "customer:": s.GetCustomers()} {
		for _, word := range words {
			e.Targets = append(e.Targets, prefix+word)
		}
	}
	slices.Sort(e.Targets)
	return e
}
