package notify

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/safetext"
	"warren/mesh/identity"
)

// message is one notification: alerts that fire, or alerts that have ended for the
// same reason, or news of a ticket.
type message struct {
	id, mesh, receiver string
	alerts             []*notice // the most severe first; at least one unless ticket is set
	ticket             *ticketNews
	zone               *time.Location // of the times in its text; nil is UTC
	language           language
	console            consoleURL
	customers          customerNames
	// skips tells which of a receiver's recipients do not get it now; nil is none.
	skips func(recipient string) bool
}

// among lists, once each, those of a receiver's recipients that get the message.
func (m *message) among(recipients []string) []string {
	out := slices.Compact(slices.Sorted(slices.Values(recipients)))
	if m.skips != nil {
		out = slices.DeleteFunc(out, m.skips)
	}
	return out
}

// toEach sends the message to each of its recipients separately. noun is what the
// service calls one.
func (m *message) toEach(noun string, recipients []string, send func(recipient string) error) error {
	recipients = m.among(recipients)
	errs := make([]error, len(recipients))
	var g errgroup.Group
	g.SetLimit(recipientsAtOnce)
	for i, recipient := range recipients {
		g.Go(func() error {
			errs[i] = send(recipient)
			return nil
		})
	}
	_ = g.Wait() // errs has them
	failed := partial{}
	for i, err := range errs {
		if err != nil {
			failed[recipients[i]] = fmt.Errorf("%s %s: %w", noun, oneLine(recipients[i], 100), err)
		}
	}
	return failed.outOf(len(recipients))
}

// notice is an alert as a receiver is told of it. It is immutable.
type notice struct {
	ID          string            `json:"id"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	Start       time.Time         `json:"start"`
	End         time.Time         `json:"end,omitzero"`
	// Reason is why it ended, if not by recovering.
	Reason string `json:"reason,omitempty"`
	// Nodes are the machines it is about, or the first of a large group.
	Nodes []string `json:"nodes,omitempty"`
}

const (
	maxNamed         = 20
	maxSubject       = 160
	recipientsAtOnce = 8
	timeLayout       = "2006-01-02 15:04 MST"
	// maxPairs bounds a notice's own labels, and its annotations, in bytes.
	maxPairs = 2 << 10
	// testAlert is the id of the alert in a test notification.
	testAlert = "0000000000000000"
)

func newNotice(a *fleetv1.Alert) *notice {
	n := &notice{ID: a.GetId(), Start: time.UnixMilli(a.GetSince()).UTC(), Reason: a.GetResolvedReason()}
	if a.GetNode() != "" {
		n.Nodes = []string{a.GetNode()}
	}
	var names []string
	for i, m := range a.GetMachines() {
		if i == maxNamed {
			names = append(names, fmt.Sprintf("and %d more", len(a.GetMachines())-i))
			break
		}
		names = append(names, m.GetDevice())
		n.Nodes = append(n.Nodes, m.GetNode())
	}
	device := a.GetDevice()
	exported := ""
	own := a.GetLabels()["device"]
	if len(n.Nodes) == 0 {
		device = cmp.Or(own, device)
	} else if fleet.SourceOf(a.GetNode()) != "" && own != device {
		exported = own // an exporter's disk or interface
	}
	n.Labels = bounded(a.GetLabels(), map[string]string{
		"alertname": a.GetName(), "severity": a.GetSeverity(), "device": device, "site": a.GetSite(), "customer": a.GetCustomer(),
		"exported_device": exported,
	})
	n.Annotations = bounded(a.GetAnnotations(), map[string]string{
		"summary": a.GetSummary(), "action": a.GetAction(), "machines": strings.Join(names, ", "),
	})
	return n
}

// operationNames leaves out those of customers that neither the alert nor any of its machines
// belongs to. Several customers may need one of the provider's devices, and the route of any of
// them may cover it.
func operationNames(a *fleetv1.Alert, l language) string {
	var names []string
	concerned := func(code string) bool {
		return code == "" || identity.SameCustomer(code, a.GetCustomer()) ||
			slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return identity.SameCustomer(code, m.GetCustomer()) })
	}
	for _, op := range fleet.Operations(a, concerned) {
		names = append(names, cmp.Or(op.GetName(), l.word("and others")))
	}
	return strings.Join(names, ", ")
}

// bounded is the standard pairs that have a value, and as many of a rule's own as fit.
func bounded(own, standard map[string]string) map[string]string {
	out := map[string]string{}
	room := maxPairs
	for _, k := range slices.Sorted(maps.Keys(own)) {
		if v := safetext.Shorten(own[k], maxPairs/2); len(k)+len(v) <= room {
			out[k], room = v, room-len(k)-len(v)
		}
	}
	for k, v := range standard {
		if v != "" {
			out[k] = safetext.Shorten(v, maxPairs/2)
		}
	}
	return out
}

func (n *notice) firing() bool { return n != nil && n.End.IsZero() }

func (n notice) ended(at time.Time) *notice {
	n.End = at.UTC()
	return &n
}

func (n *notice) title(l language) string {
	if name := n.Annotations["row_name"]; name != "" {
		return n.Labels["alertname"] + ": " + name
	}
	device := n.Labels["device"]
	if len(n.Nodes) == 0 { // an exporter's series, whose device is a disk or an interface
		device = cmp.Or(n.Labels["instance"], device)
	}
	if device != "" {
		return n.Labels["alertname"] + l.word(" on ") + device
	}
	return n.Labels["alertname"]
}

func bySeverity(a, b *notice) int {
	rank := func(n *notice) int {
		return slices.Index([]string{"info", "warning", "critical"}, n.Labels["severity"])
	}
	return cmp.Or(rank(b)-rank(a), cmp.Compare(a.Labels["alertname"], b.Labels["alertname"]),
		cmp.Compare(a.Labels["device"], b.Labels["device"]), cmp.Compare(a.ID, b.ID))
}

func (m *message) status() string {
	if m.alerts[0].firing() {
		return firing
	}
	return resolved
}

func (m *message) subject() string {
	if m.ticket != nil {
		return m.ticketSubject(m.language.word(m.ticket.heading) + ": ")
	}

	what := m.alerts[0].title(m.language)
	if len(m.alerts) > 1 {
		var names []string
		for _, a := range m.alerts {
			names = append(names, a.Labels["alertname"])
		}
		what = fmt.Sprintf(m.language.word("%d alerts (%s)"), len(m.alerts), safetext.Shorten(strings.Join(slices.Compact(names), ", "), 80))
	}
	status := strings.ToUpper(m.language.word(cmp.Or(m.alerts[0].Reason, m.status())))
	customers := m.subjectCustomers()
	return oneLine(fmt.Sprintf("[%s] %s: %s", m.mesh, status, what), maxSubject-len(customers)) + customers
}

// text describes as many alerts as fit into about limit bytes, and counts the rest.
// The link comes first, because some services cut off the end of a long text. For the
// same reason, only a mail also links to each of several alerts.
func (m *message) text(limit int) string {
	var b strings.Builder
	if m.console != "" {
		b.WriteString(m.language.linkLine(m.link()) + "\n")
	}
	if m.ticket != nil {
		return b.String() + m.ticketText(limit)
	}

	linksEach := m.console != "" && len(m.alerts) > 1 && limit >= maxMailText
	for i, a := range m.alerts {
		paragraph := a.text(cmp.Or(m.zone, time.UTC), m.language, m.customers)
		if linksEach {
			paragraph += m.language.linkLine(m.console.alert(a.ID))
		}
		if i > 0 && b.Len()+len(paragraph) > limit {
			fmt.Fprintf(&b, m.language.word("And %d more; see them all with: warren alerts")+"\n\n", len(m.alerts)-i)
			break
		}
		b.WriteString(paragraph + "\n")
	}
	return b.String() + m.language.word("Notification ") + m.id + "\n"
}

func (n *notice) text(zone *time.Location, l language, customers customerNames) string {
	var b strings.Builder
	line := func(label, value string) {
		if value != "" {
			b.WriteString(l.word(label) + oneLine(value, 400) + "\n")
		}
	}
	line("", n.title(l)+" ("+l.word(n.Labels["severity"])+")")
	if n.firing() {
		line("", n.Annotations["summary"])
	} else {
		line("Was: ", n.Annotations["summary"])
	}
	line("Machines: ", n.Annotations["machines"])
	line("Threshold: ", n.Annotations["threshold"])
	line("Affects: ", n.Annotations["operations"])
	line("Site: ", n.Labels["site"])
	line("Customer: ", customers.withName(n.Labels["customer"]))
	line("Started: ", n.Start.In(zone).Format(timeLayout))
	if !n.firing() {
		line("Ended: ", n.End.In(zone).Format(timeLayout))
		line("Reason: ", l.word(n.Reason))
	} else if n.ID != testAlert {
		line("Escalated: ", n.Annotations["escalated"])
		line("What to do: ", n.Annotations["action"])
		line("Acknowledge: ", "warren alerts ack "+n.ID)
	}
	return b.String()
}

// oneLine keeps what a device or a server wrote from passing for lines of ours.
func oneLine(s string, limit int) string { return safetext.Line(safetext.Shorten(s, limit)) }

func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:12])
}
