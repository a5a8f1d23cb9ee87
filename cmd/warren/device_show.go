package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/node/client"
	"warren/node/fault"
)

// Events that are shown at a glance, and when they are asked for.
const recentEvents, allEvents = 5, 10_000

type describedJSON struct {
	deviceJSON
	// Events begins with the newest.
	Events []deviceEventJSON `json:"events"`
	// EventsWholeAfter is there if some events up to that time are missing.
	EventsWholeAfter *string `json:"events_whole_after,omitempty"`
	// Values has a sensor's readings by name, such as `{"temperature": 21.5}`.
	Values map[string]float64 `json:"values,omitzero"`
	// Linked names the member that runs on a virtual machine, or the virtual machine that a member runs on.
	Linked string `json:"linked,omitempty"`
	// IsSource means that this is a source with many devices.
	IsSource bool `json:"is_source,omitempty"`
	// Register is there if the register says something of the device and you may read it.
	Register *componentJSON `json:"register,omitempty"`
}

// description is all that is known of one machine.
type description struct {
	*fleetv1.DescribeResponse
	events *fleetv1.EventsResponse
	// alerts are lines for people.
	alerts []string
	// client is set for a stock WireGuard client.
	client *gatewayv1.Client
	// battery and power are from the series of a device without an agent.
	battery, power string
	component      *componentJSON
}

func newDevice(a *app) *cobra.Command {
	var grep string
	lists := deviceLists()
	cmd := &cobra.Command{
		Use:   "device DEVICE",
		Short: "Show one machine",
		Long: `Show what a machine is, how it is doing and what changed on it lately. The flags
print lists instead, and --json prints everything. The inventory comes from the
controllers, so it is there while the machine is off. For a device without an
agent, the events include its traps, syslog lines and event log. The name of a
broker or a cloud account shows the state and the events of that source.`,
		Example:           "  warren device web-1\n  warren device web-1 --updates --services\n  warren device core-switch --ports\n  warren device set web-1 --tag +prod",
		Args:              exactArgs("DEVICE"),
		ValidArgsFunction: a.withAgentless(a.completeArgs(devices), false),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			wanted := slices.DeleteFunc(slices.Clone(lists), func(l deviceList) bool { return !l.wanted && (l.flag != "events" || grep == "") })
			d, err := a.describe(ctx, c, args[0], grep, a.json || len(wanted) > 0)
			if slices.ContainsFunc(wanted, func(l deviceList) bool { return l.flag == "events" }) {
				defer a.sayEventsMissing(d.events)
			}
			switch {
			case err != nil:
				return err
			case a.json:
				d.component = componentOf(ctx, c, d)
				// JSON of device: Here `inventory` also has the fields that `devices --fields` lists with the
				// type `map` or `objects`.
				return a.printJSON(d.json())
			case len(wanted) == 0:
				d.alerts = firingAlerts(ctx, c, d.GetHit())
				d.client = asClient(ctx, c, d.GetHit().GetRecord())
				d.readPower(ctx, c)
				d.component = componentOf(ctx, c, d)
				return a.printDescription(d)
			case grep != "" && len(wanted) == 1 && d.events != nil && len(d.events.GetEvents()) == 0:
				a.say("No event matches.")
				return nil
			}
			return a.printDeviceLists(d, wanted)
		}),
	}
	for i, l := range lists {
		cmd.Flags().BoolVar(&lists[i].wanted, l.flag, false, "list "+l.help)
	}
	cmd.Flags().StringVar(&grep, "grep", "", grepHelp)
	a.completeFlag(cmd, "grep", oneOf())
	cmd.AddCommand(newDeviceSet(a))
	return cmd
}

func (a *app) describe(ctx context.Context, c *client.Local, device, grep string, everyEvent bool) (d description, err error) {
	d.DescribeResponse, err = c.Search.Describe(ctx, &fleetv1.DescribeRequest{Device: device, Json: a.json})
	if err != nil || d.GetInventory() == nil && (!d.agentless() || d.GetHit().GetSummary() == nil) { // a device may send syslog and answer no poll
		return d, err
	}
	req := &fleetv1.EventsRequest{Nodes: []string{d.GetHit().GetRecord().GetId()}, Limit: recentEvents, Text: grep, WithoutLogins: !everyEvent && grep == ""}
	if everyEvent {
		req.Limit = allEvents
	}
	d.events, err = c.Search.Events(ctx, req)
	return d, err
}

// firingAlerts has a line for each, or one that says why there are none. The
// inventory is worth showing also while alerts cannot be had.
func firingAlerts(ctx context.Context, c *client.Local, hit *fleetv1.SearchHit) (lines []string) {
	if s := hit.GetInventoryState(); s == fleetv1.InventoryState_INVENTORY_STATE_NO_AGENT ||
		s == fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS || s == fleetv1.InventoryState_INVENTORY_STATE_NO_CONTROLLER {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := c.Alerts.List(ctx, &fleetv1.ListAlertsRequest{Node: hit.GetRecord().GetId()})
	for _, one := range r.GetAlerts() {
		if one.GetState() == "firing" {
			lines = append(lines, fmt.Sprintf("%s  %s (%s)", one.GetId(), cmp.Or(alertSummary(one), one.GetName()), commas(one.GetSeverity(), alertState(one))))
		}
	}
	switch {
	case len(lines) > 0:
		return lines
	case err != nil || r.GetEvaluatedAt() == 0:
		return []string{"unknown; try: warren alerts"}
	}
	return []string{"none firing"}
}

func (d description) json() describedJSON {
	out := describedJSON{deviceJSON: deviceOf(d.GetHit()), Events: []deviceEventJSON{}, Linked: d.GetLinked().GetName(), IsSource: d.GetIsSource(), Register: d.component}
	out.EventsWholeAfter = stampOrNull(client.EventsMissingUntil(d.events))
	if d.GetInventory().GetSensor() != nil {
		out.Values = map[string]float64{}
		maps.Copy(out.Values, d.GetHit().GetSummary().GetReadings().GetValues())
	}
	for _, dated := range d.events.GetEvents() {
		out.Events = append(out.Events, eventOf(dated, ""))
	}
	return out
}

// missing says why there is no inventory; nil where there is one.
func (d description) missing() *fault.Error {
	switch d.GetHit().GetInventoryState() {
	case fleetv1.InventoryState_INVENTORY_STATE_REPORTED:
		return nil
	case fleetv1.InventoryState_INVENTORY_STATE_NO_AGENT:
		return fault.New(fault.NotFound, "none: a WireGuard client does not run warren").Try("warren gateway clients")
	case fleetv1.InventoryState_INVENTORY_STATE_NOT_ASKED:
		return fault.New(fault.Denied, "not asked: the owner of this private machine has yet to agree").Try("ask the owner to run warren sharing")
	case fleetv1.InventoryState_INVENTORY_STATE_NOT_SHARED:
		return fault.New(fault.Denied, "not shared: the owner of this private machine has declined").Try("ask the owner")
	case fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS:
		return fault.New(fault.Denied, "no access: %s", cmp.Or(d.GetNoInventory(), "the machine was revoked")).Try("ask an admin")
	case fleetv1.InventoryState_INVENTORY_STATE_NO_CONTROLLER:
		return fault.New(fault.Unavailable, "%s", d.GetNoInventory()).Try("warren status")
	default:
		if d.agentless() {
			return fault.New(fault.Unavailable, "nothing yet: no poller has read the device").Try("warren sources test %s", d.GetHit().GetRecord().GetAgentless().GetSource())
		}
		return fault.New(fault.Unavailable, "nothing yet: the machine has only just joined").Try("again in a minute")
	}
}

func (a *app) printDescription(d description) error {
	if d.GetIsSource() {
		return a.printSource(d)
	}
	r := d.GetHit().GetRecord()
	blocks := [][][2]string{{
		{"name", r.GetName()},
		{"id", r.GetId()},
		{"role", r.GetRole()},
		{"state", stateWords(r)},
		d.link(),
		{"gateway", d.client.GetGateway()},
		{"handshake", clock(seconds(d.client.GetLastHandshake()))},
		{"last seen", clock(millis(d.GetHit().GetSummary().GetLastSeen()))},
		{"addresses", strings.Join(r.GetAddresses(), ", ")},
		{"tags", dash(strings.Join(r.GetTags(), ", "))},
		{"site", dash(r.GetSite())},
		{"routes", strings.Join(r.GetRoutes(), ", ")},
		{"customer", dash(r.GetCustomer())},
		{"ownership", withSupport(r.GetOwnership(), r.GetSupport())},
		{"owner", dash(r.GetOwner())},
		{"joined", dash(clock(millis(r.GetJoined())))},
		{"expires", dash(clock(millis(r.GetExpires())))},
	}}
	if d.agentless() {
		blocks[0] = d.polledRecord()
	}
	blocks = append(blocks, d.component.lines(), labelled("alerts", d.alerts))
	if why := d.missing(); why != nil {
		blocks = append(blocks, [][2]string{{"inventory", why.Message}}, d.changes())
	} else {
		blocks = append(blocks, d.identity(), d.equipment(), d.sensor(), d.virtualMachine(), d.condition(), d.watched(), d.changes())
	}
	return a.printBlocks(blocks...)
}

// printBlocks leaves out the rows without a value.
func (a *app) printBlocks(blocks ...[][2]string) error {
	var lines []string
	for _, block := range blocks {
		block = slices.DeleteFunc(block, func(row [2]string) bool { return row[1] == "" })
		if len(block) > 0 && len(lines) > 0 {
			lines = append(lines, "")
		}
		for _, row := range block {
			lines = append(lines, fmt.Sprintf("%-10s  %s", row[0], printable(row[1])))
		}
	}
	return writeLines(a.out, lines)
}

// identity is what the machine is. Here and below, rows without a value are not shown.
func (d description) identity() [][2]string {
	inv := d.GetInventory()
	os := inv.GetOs()
	hw := inv.GetHardware()
	return [][2]string{
		{"system", commas(os.GetPrettyName(), prefixed("version ", os.GetVersion()), prefixed("kernel ", os.GetKernel()), os.GetArch())},
		{"hostname", inv.GetHostname()},
		{"hardware", commas(strings.TrimSpace(hw.GetVendor()+" "+hw.GetModel()), onlyIf(hw.GetVirtual(), "virtual"),
			prefixed("serial ", hw.GetSerial()), prefixed("firmware ", hw.GetFirmware()))},
		{"network", some(d.GetHit().GetSummary().GetIps(), 0)},
		{"booted", clock(millis(inv.GetBootTime()))},
		{"warren", inv.GetAgentVersion()},
	}
}

// condition is how the machine is doing.
func (d description) condition() [][2]string {
	inv := d.GetInventory()
	summary := d.GetHit().GetSummary()
	hw := inv.GetHardware()
	now := cmp.Or(summary.GetReadings(), &fleetv1.LatestReadings{})
	scanner := inv.GetAntivirus()
	failed := mention(inv.GetServices(), func(s *fleetv1.SystemService) string { return onlyIf(s.GetState() == "failed", s.GetName()) })
	return [][2]string{
		{"measured", clock(millis(now.GetTime()))},
		{"cpu", commas(onlyIf(now.CpuUsed != nil, usedShare(now.GetCpuUsed())+" used"), onlyIf(hw.GetCores() > 0, count(uint64(hw.GetCores()), "core")), hw.GetCpu())},
		{"memory", commas(onlyIf(now.MemoryUsed != nil, usedShare(now.GetMemoryUsed())+" used"), onlyIf(hw.GetMemoryBytes() > 0, size(hw.GetMemoryBytes())+" in all"))},
		{"disk", diskWords(now.GetDisk())},
		{"", onlyIf(now.GetFullestDisk().GetUsed() > now.GetDisk().GetUsed(), diskWords(now.GetFullestDisk()))},
		{"SMART", mention(inv.GetDisks(), func(k *fleetv1.Disk) string { return prefixed(k.GetName()+" ", k.GetHealth()) })},
		{"packages", onlyIf(inv.GetPackageCount() > 0, fmt.Sprintf("%d installed", inv.GetPackageCount()))},
		{"updates", commas(updateWords(inv.GetUpdates()), onlyIf(inv.GetRebootRequired(), "reboot required"))},
		{"services", onlyIf(len(inv.GetServices()) > 0, cmp.Or(prefixed("failed: ", failed), "none failed"))},
		{"listening", mention(inv.GetListeners(), func(l *fleetv1.Listener) string {
			return onlyIf(!l.GetLoopback(), fmt.Sprintf("%s/%d%s", l.GetProtocol(), l.GetPort(), prefixed(" ", l.GetProgram())))
		})},
		{"admins", mention(inv.GetAccounts(), func(u *fleetv1.Account) string { return onlyIf(u.GetAdmin(), u.GetName()) })},
		{"logged in", some(summary.GetUsers(), 0)},
		{"security", commas(
			onlyIf(inv.GetFirewall() != nil, "firewall "+onOff(inv.GetFirewall().GetEnabled())),
			onlyIf(inv.DiskEncrypted != nil, "disk encryption "+onOff(inv.GetDiskEncrypted())),
			onlyIf(inv.ScreenLock != nil, "screen lock "+onOff(inv.GetScreenLock())),
			onlyIf(scanner != nil, scannerWords(scanner, d.windows())))},
		{"event log", d.eventLogWords()},
		{"not read", mention(inv.GetUnread(), func(u *fleetv1.UnreadSection) string {
			return strings.ReplaceAll(u.GetSection(), "_", " ") + " (" + u.GetCause() + ")"
		})},
		{"", onlyIf(d.windows() && len(inv.GetUnread()) > 0, "--unread says why")},
		{"no reading", onlyIf(d.windows() && inv.GetHardware() != nil, "Windows has none of load, I/O wait, steal time, inodes, open files and temperature")},
	}
}

func (d description) windows() bool { return d.GetInventory().GetOs().GetName() == "windows" }

// eventLogWords is empty where the machine has no event log, or does not report it.
func (d description) eventLogWords() string {
	inv := d.GetInventory()
	var errors, warnings uint64
	for _, e := range inv.GetEventLog() {
		if e.GetLevel() == "warning" {
			warnings++
		} else {
			errors++
		}
	}
	if errors+warnings > 0 {
		return count(errors, "error") + " and " + count(warnings, "warning") + " listed by --event-log"
	}
	unread := slices.ContainsFunc(inv.GetUnread(), func(u *fleetv1.UnreadSection) bool { return u.GetSection() == "event_log" })
	return onlyIf(d.windows() && !unread && inv.GetSharing() == fleetv1.Sharing_SHARING_UNSPECIFIED, "no error or warning within a day")
}

func scannerWords(s *fleetv1.Antivirus, windows bool) string {
	findings := count(uint64(len(s.GetFindings())), "finding")
	switch {
	case windows && !s.GetRunning():
		return s.GetName() + " without real-time protection" + onlyIf(len(s.GetFindings()) > 0, ", "+findings)
	case s != nil && s.SignaturesCurrent != nil:
		return s.GetName() + " with " + cmp.Or(onlyIf(s.GetSignaturesCurrent(), "current"), "outdated") + " signatures"
	case s.GetSignaturesTime() == 0:
		return s.GetName() + " without signatures" + onlyIf(!windows, " (run freshclam)") + onlyIf(len(s.GetFindings()) > 0, ", "+findings)
	}
	return s.GetName() + " with " + findings + " and signatures of " + clock(millis(s.GetSignaturesTime()))
}

func (d description) watched() [][2]string {
	var lines []string
	for _, c := range d.GetInventory().GetCertificates() {
		lines = append(lines, "certificate "+c.GetPath()+": "+commas(c.GetSubject(), "valid until "+clock(millis(c.GetNotAfter()))))
	}
	for _, b := range d.GetInventory().GetBackups() {
		lines = append(lines, "backup "+b.GetPath()+": "+cmp.Or(prefixed("last written ", clock(millis(b.GetTime()))), "none found"))
	}
	return labelled("watched", lines)
}

// labelled puts label before the first line.
func labelled(label string, lines []string) (rows [][2]string) {
	for i, line := range lines {
		rows = append(rows, [2]string{onlyIf(i == 0, label), line})
	}
	return rows
}

func (d description) changes() (rows [][2]string) {
	for i, e := range d.events.GetEvents() {
		rows = append(rows, [2]string{onlyIf(i == 0, cmp.Or(onlyIf(d.agentless(), "events"), "changes")), clock(millis(e.GetTime())) + "  " + eventWords(e.GetEvent())})
	}
	return append(rows, [2]string{"", onlyIf(d.events.GetMore(), "--events lists older ones")})
}

func diskWords(d *fleetv1.DiskReading) string {
	return onlyIf(d != nil, fmt.Sprintf("%s used, %s of %s free on %s", usedShare(d.GetUsed()), size(uint64(d.GetFree())), size(uint64(d.GetSize())), d.GetMount()))
}

func updateWords(u *fleetv1.Updates) string {
	security := cmp.Or(onlyIf(u.GetSecurity() > 0, fmt.Sprintf(" (%d security)", u.GetSecurity())), onlyIf(u.GetSecurityUnknown(), " (? security)"))
	return onlyIf(u != nil, fmt.Sprintf("%d pending", u.GetPending())) + security
}

func usedShare(ratio float64) string { return fmt.Sprintf("%.0f%%", 100*ratio) }

func onOff(on bool) string { return cmp.Or(onlyIf(on, "on"), "off") }

// mention gives the first few different words that entries of a list have.
func mention[T any](list []T, word func(T) string) string {
	var words []string
	seen := map[string]bool{"": true}
	for _, entry := range list {
		if w := word(entry); !seen[w] {
			words = append(words, w)
			seen[w] = true
		}
	}
	return some(words, 0)
}
