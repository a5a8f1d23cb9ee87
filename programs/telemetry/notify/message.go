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

// message is one notification. It has either alerts that fire, or alerts that have ended for the
// same reason, or an update to a ticket.
type message struct {
	id, mesh, receiver string
	alerts             []*notice // the most severe first; at least one unless ticket is set
	ticket             *ticketUpdate
	zone               *time.Location // for the times in the text; nil means UTC
	language           language
	console            consoleURL
	customers          customerNames
	// shouldSkip reports whether this attempt leaves out one of the receiver's recipients. If it is
	// nil, nobody is left out.
	shouldSkip func(recipient string) bool
}

// filterRecipients returns the recipients that the message does not skip, sorted and without
// duplicates.
func (m *message) filterRecipients(recipients []string) []string {
	out := slices.Compact(slices.Sorted(slices.Values(recipients)))
	if m.shouldSkip != nil {
		out = slices.DeleteFunc(out, m.shouldSkip)
	}
	return out
}

// sendToEach calls send concurrently for each recipient that the message does not skip. noun is the
// service's word for a recipient, such as "room", and is used in errors.
func (m *message) sendToEach(noun string, recipients []string, send func(recipient string) error) error {
	recipients = m.filterRecipients(recipients)
	errs := make([]error, len(recipients))

	var g errgroup.Group
	g.SetLimit(maxParallelSends)
	for i, recipient := range recipients {
		g.Go(func() error {
			errs[i] = send(recipient)
			return nil
		})
	}
	_ = g.Wait() // the errors are in errs

	failed := partialFailure{}
	for i, err := range errs {
		if err != nil {
			failed[recipients[i]] = fmt.Errorf("%s %s: %w", noun, oneLine(recipients[i], 100), err)
		}
	}
	return failed.overallError(len(recipients))
}

// notice is an alert in the form in which a receiver gets it. It is immutable.
type notice struct {
	ID          string            `json:"id"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	Start       time.Time         `json:"start"`
	End         time.Time         `json:"end,omitzero"`
	// Reason says why the alert ended. It is empty if the alert ended by recovering.
	Reason string `json:"reason,omitempty"`
	// Nodes has the IDs of the machines that the alert is about, up to maxNamedMachines.
	Nodes []string `json:"nodes,omitempty"`
}

const (
	maxNamedMachines = 20
	maxSubject       = 160
	maxParallelSends = 8
	timeLayout       = "2006-01-02 15:04 MST"
	// maxLabelBytes limits the total size of the labels that a notice takes from its rule. The same
	// limit applies to the annotations.
	maxLabelBytes = 2 << 10
	// testAlertID is the ID of the alert in a test notification.
	testAlertID = "0000000000000000"
)

func newNotice(l language, a *fleetv1.Alert) *notice {
	n := &notice{ID: a.GetId(), Start: time.UnixMilli(a.GetSince()).UTC(), Reason: a.GetResolvedReason()}
	if a.GetNode() != "" {
		n.Nodes = []string{a.GetNode()}
	}

	var names []string
	for i, m := range a.GetMachines() {
		if i == maxNamedMachines {
			names = append(names, fmt.Sprintf(l.translate("and %d more"), len(a.GetMachines())-i))
			break
		}
		names = append(names, m.GetDevice())
		n.Nodes = append(n.Nodes, m.GetNode())
	}

	// An exporter's series may have a "device" label of its own, which names a disk or an
	// interface. If the alert is about a polled device, that label is kept as "exported_device".
	device := a.GetDevice()
	exportedDevice := ""
	deviceLabel := a.GetLabels()["device"]
	if len(n.Nodes) == 0 {
		device = cmp.Or(deviceLabel, device)
	} else if fleet.SourceOf(a.GetNode()) != "" && deviceLabel != device {
		exportedDevice = deviceLabel
	}

	n.Labels = mergeLabels(a.GetLabels(), map[string]string{
		"alertname": a.GetName(), "severity": a.GetSeverity(), "device": device, "site": a.GetSite(), "customer": a.GetCustomer(),
		"exported_device": exportedDevice,
	})
	n.Annotations = mergeLabels(a.GetAnnotations(), map[string]string{
		"summary": a.GetSummary(), "action": a.GetAction(), "machines": strings.Join(names, ", "),
	})
	return n
}

// operationNames lists the business operations that the alert affects. It hides the operations of
// customers to whom neither the alert nor any of its machines belongs. That is needed because
// several customers may depend on one of the provider's devices, and the route of any of them may
// cover that device.
func operationNames(a *fleetv1.Alert, l language) string {
	var names []string
	isConcerned := func(code string) bool {
		return code == "" || identity.SameCustomer(code, a.GetCustomer()) ||
			slices.ContainsFunc(a.GetMachines(), func(m *fleetv1.AlertMachine) bool { return identity.SameCustomer(code, m.GetCustomer()) })
	}

	for _, op := range fleet.AffectedOperations(a, isConcerned) {
		names = append(names, cmp.Or(op.GetName(), l.translate("and others")))
	}
	return strings.Join(names, ", ")
}

// mergeLabels combines two sets of labels or annotations. It keeps all standard pairs that have a
// value, and as many custom pairs as fit in maxLabelBytes.
func mergeLabels(custom, standard map[string]string) map[string]string {
	out := map[string]string{}
	bytesLeft := maxLabelBytes
	for _, k := range slices.Sorted(maps.Keys(custom)) {
		if v := safetext.Shorten(custom[k], maxLabelBytes/2); len(k)+len(v) <= bytesLeft {
			out[k], bytesLeft = v, bytesLeft-len(k)-len(v)
		}
	}

	for k, v := range standard {
		if v != "" {
			out[k] = safetext.Shorten(v, maxLabelBytes/2)
		}
	}
	return out
}

func (n *notice) isFiring() bool { return n != nil && n.End.IsZero() }

// endedAt returns a copy of the notice with its end set.
func (n notice) endedAt(at time.Time) *notice {
	n.End = at.UTC()
	return &n
}

func (n *notice) formatTitle(l language) string {
	if name := n.Annotations["row_name"]; name != "" {
		return n.Labels["alertname"] + ": " + name
	}

	device := n.Labels["device"]
	if len(n.Nodes) == 0 { // an exporter's series, whose device is a disk or an interface
		device = cmp.Or(n.Labels["instance"], device)
	}
	if device != "" {
		return n.Labels["alertname"] + l.translate(" on ") + device
	}
	return n.Labels["alertname"]
}

// compareBySeverity orders the most severe notice first.
func compareBySeverity(a, b *notice) int {
	rank := func(n *notice) int {
		return slices.Index([]string{"info", "warning", "critical"}, n.Labels["severity"])
	}
	return cmp.Or(rank(b)-rank(a), cmp.Compare(a.Labels["alertname"], b.Labels["alertname"]),
		cmp.Compare(a.Labels["device"], b.Labels["device"]), cmp.Compare(a.ID, b.ID))
}

func (m *message) status() string {
	if m.alerts[0].isFiring() {
		return firing
	}
	return resolved
}

func (m *message) subjectLine() string {
	if m.ticket != nil {
		return m.ticketSubject(m.language.translate(m.ticket.heading) + ": ")
	}

	title := m.alerts[0].formatTitle(m.language)
	if len(m.alerts) > 1 {
		var names []string
		for _, a := range m.alerts {
			names = append(names, a.Labels["alertname"])
		}
		title = fmt.Sprintf(m.language.translate("%d alerts (%s)"), len(m.alerts), safetext.Shorten(strings.Join(slices.Compact(names), ", "), 80))
	}

	status := strings.ToUpper(m.language.translate(cmp.Or(m.alerts[0].Reason, m.status())))
	suffix := m.customerSuffix()
	return oneLine(fmt.Sprintf("[%s] %s: %s", m.mesh, status, title), maxSubject-len(suffix)) + suffix
}

// formatBody describes as many alerts as fit into about limit bytes, and gives the number of the
// others. The link comes first, because some services cut off the end of a long text. For the same
// reason, only a mail has room for a separate link to each alert.
func (m *message) formatBody(limit int) string {
	var b strings.Builder
	if m.console != "" {
		b.WriteString(m.language.linkLine(m.consoleLink()) + "\n")
	}
	if m.ticket != nil {
		return b.String() + m.ticketText(limit)
	}

	linkEachAlert := m.console != "" && len(m.alerts) > 1 && limit >= maxMailText
	for i, a := range m.alerts {
		paragraph := a.formatParagraph(cmp.Or(m.zone, time.UTC), m.language, m.customers)
		if linkEachAlert {
			paragraph += m.language.linkLine(m.console.alertLink(a.ID))
		}
		if i > 0 && b.Len()+len(paragraph) > limit {
			fmt.Fprintf(&b, m.language.translate("And %d more; see them all with: warren alerts")+"\n\n", len(m.alerts)-i)
			break
		}
		b.WriteString(paragraph + "\n")
	}
	return b.String() + m.language.translate("Notification ") + m.id + "\n"
}

func (n *notice) formatParagraph(zone *time.Location, l language, customers customerNames) string {
	var b strings.Builder
	addLine := func(label, value string) {
		if value != "" {
			b.WriteString(l.translate(label) + oneLine(value, 400) + "\n")
		}
	}

	addLine("", n.formatTitle(l)+" ("+l.translate(n.Labels["severity"])+")")
	if n.isFiring() {
		addLine("", n.Annotations["summary"])
	} else {
		addLine("Was: ", n.Annotations["summary"])
	}

	addLine("Machines: ", n.Annotations["machines"])
	addLine("Threshold: ", n.Annotations["threshold"])
	addLine("Affects: ", n.Annotations["operations"])
	addLine("Site: ", n.Labels["site"])
	addLine("Customer: ", customers.withName(n.Labels["customer"]))
	addLine("Started: ", n.Start.In(zone).Format(timeLayout))

	if !n.isFiring() {
		addLine("Ended: ", n.End.In(zone).Format(timeLayout))
		addLine("Reason: ", l.translate(n.Reason))
	} else if n.ID != testAlertID {
		addLine("Escalated: ", n.Annotations["escalated"])
		addLine("What to do: ", n.Annotations["action"])
		addLine("Acknowledge: ", "warren alerts ack "+n.ID)
	}
	return b.String()
}

// oneLine shortens s and makes a single line of it, so that text from a device or a server cannot
// forge other lines of a message.
func oneLine(s string, limit int) string { return safetext.Line(safetext.Shorten(s, limit)) }

// digest returns a short hash of the parts, in hexadecimal.
func digest(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:12])
}
