package main

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/fault"
)

type alertJSON struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Device is empty where devices went down together or have no poller, or it is the switch that they are
	// behind.
	Device   string `json:"device"`
	Severity string `json:"severity"`
	// State is `pending`, `firing` or `resolved`.
	State          string `json:"state"`
	Since          string `json:"since"`
	Summary        string `json:"summary"`
	AcknowledgedBy string `json:"acknowledged_by"`
	// Devices names the devices that went down together or have no poller. For an alert about one device it
	// has that one.
	Devices       []string          `json:"devices"`
	Action        string            `json:"action"`
	Labels        map[string]string `json:"labels"`
	SilencedBy    string            `json:"silenced_by"`
	SilencedUntil string            `json:"silenced_until"`
	Reason        string            `json:"reason"`
	ResolvedAt    string            `json:"resolved_at"`
	// ResolvedReason says [why the alert has ended](alerts.md#when-an-alert-fires-and-ends), and is empty for
	// an ordinary end.
	ResolvedReason string `json:"resolved_reason"`
	// Stale means that there is [no fresh reading](alerts.md#when-an-alert-fires-and-ends), so the alert is
	// as it was last known.
	Stale bool `json:"stale"`
	// Remediations are the runs that this firing has [started](jobs.md#remediation).
	Remediations []remediationJSON `json:"remediations"`
	// Customer is empty if the devices belong to several customers.
	Customer string `json:"customer"`
	// Customers has the codes of the customers of all its devices.
	Customers []string `json:"customers,omitempty"`
	// Row is `TABLE/ID` for an alert about [the register](alerts.md#the-register), or only the table if the
	// alert counts several rows.
	Row string `json:"row"`
	// CriticalComponent means that the device is a [critical component](alerts.md#critical-components), or
	// that one needs it.
	CriticalComponent bool `json:"critical_component"`
	// Operations names the [business operations](alerts.md#critical-components) that need the device.
	Operations []string `json:"operations"`
}

func newAlerts(a *app) *cobra.Command {
	var device string
	var active bool
	var customer *customerFilter
	cmd := &cobra.Command{
		Use:   "alerts",
		Short: "List alerts; set thresholds, receivers and silences",
		Long: `List the alerts of the machines you have access to: those that are firing, those
that will fire if the condition lasts, and those resolved in the last day.`,
		Example: "  warren alerts\n  warren alerts --active --device web-1\n  warren alerts --customer acme\n  warren alerts ack 3f9a12c4",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			view, err := customer.resolve(ctx, c)
			if err != nil {
				return err
			}
			req := &fleetv1.ListAlertsRequest{}
			if !a.json {
				req.MaxMachines = 1 // the table only counts them
			}
			if device != "" {
				if req.Node, err = alertedDevice(ctx, c, device); err != nil {
					return err
				}
			}
			r, err := listAlerts(ctx, c.Alerts, req, view.code)
			if err != nil {
				return err
			}
			r.Alerts = slices.DeleteFunc(r.Alerts, func(one *fleetv1.Alert) bool { return active && one.GetState() == "resolved" })
			if err := a.printAlerts(r, view, remediationsOf(ctx, c, r.GetAlerts())); err != nil || a.json {
				return err
			}
			if n := r.GetWithheld(); n > 0 {
				a.say("Left out for lack of access: %s%s.", count(uint64(n), "machine"), onlyIf(view.code != "", ", counted across all customers"))
			}
			if off := mention(r.GetSwitchedOff(), (*fleetv1.Adjustment).GetRule); off != "" {
				a.say("Switched off for some or all machines: %s. See: %s alerts thresholds", printable(off), a.self())
			}
			a.sayLackingRules(ctx, c, true)
			a.sayNoReceiver(ctx, c)
			return nil
		}),
	}
	cmd.Flags().StringVar(&device, "device", "", "only the alerts of this device or source")
	cmd.Flags().BoolVar(&active, "active", false, "leave out resolved alerts")
	a.completeFlag(cmd, "device", devices)
	customer = a.addCustomerFilter(cmd, "alerts")
	cmd.AddCommand(newAlertsAck(a), newAlertsSilence(a), newAlertsMaintenance(a), newAlertsSilences(a), newAlertsThresholds(a), newAlertsRules(a), newAlertsNotify(a))
	return cmd
}

// listAlerts lists the alerts of the customer with a code, or all for the empty code. req has no
// limit. A grouped alert belongs to each customer that has a machine in it.
func listAlerts(ctx context.Context, alerts fleetv1connect.AlertServiceClient, req *fleetv1.ListAlertsRequest, code string) (*fleetv1.ListAlertsResponse, error) {
	r, err := awaitAlerts(ctx, alerts, req)
	if slices.ContainsFunc(r.GetAlerts(), mayLackCustomers) {
		req.MaxMachines = 0
		r, err = alerts.List(ctx, req)
	}
	if err != nil || code == "" {
		return r, err
	}
	r.Alerts = slices.DeleteFunc(r.GetAlerts(), func(one *fleetv1.Alert) bool { return !slices.Contains(customersOfAlert(one), code) })
	r.SwitchedOff = slices.DeleteFunc(r.GetSwitchedOff(), func(rule *fleetv1.Adjustment) bool { return !rule.GetOff() && !belongsTo(code, rule.GetCustomer()) })
	return r, nil
}

// awaitAlerts waits for a controller that has just started, whose empty list would read as all being well.
func awaitAlerts(ctx context.Context, alerts fleetv1connect.AlertServiceClient, req *fleetv1.ListAlertsRequest) (*fleetv1.ListAlertsResponse, error) {
	const patience = 20 * time.Second
	for end := time.Now().Add(patience); ; {
		r, err := alerts.List(ctx, req)
		if err != nil || r.GetEvaluatedAt() != 0 || len(r.GetAlerts()) > 0 {
			return r, err
		}
		if time.Now().After(end) || !retry.Pause(ctx, 200*time.Millisecond) {
			return nil, fault.New(fault.Unavailable, "the controller has just started and has not evaluated the rules yet").Try("again in a moment")
		}
	}
}

// mayLackCustomers tells that the machines which were cut from a grouped alert may have customers
// that it does not name. The devices of one source all have the same customer.
func mayLackCustomers(one *fleetv1.Alert) bool {
	return one.GetMoreMachines() > 0 && one.GetCustomer() == "" && one.GetCause() != "source"
}

// customersOfAlert returns the codes of the customers of an alert and of its machines.
func customersOfAlert(one *fleetv1.Alert) []string {
	labels := mapped(one.GetMachines(), (*fleetv1.AlertMachine).GetCustomer)
	return customerCodes(append(labels, one.GetCustomer())...)
}

// alertedDevice returns the ID of a member, or else of a device without an agent or a source.
func alertedDevice(ctx context.Context, c *client.Local, name string) (string, error) {
	d, err := c.Node.Device(ctx, &warrenv1.DeviceRequest{Device: name})
	if fault.KindOf(err) == fault.NotFound {
		found, _ := c.Search.Describe(ctx, &fleetv1.DescribeRequest{Device: name})
		if r := found.GetHit().GetRecord(); r.GetAgentless() != nil {
			return r.GetId(), nil
		}
	}
	return d.GetDevice().GetId(), err
}

// sayNoReceiver tells admins, who can change it, that alerts reach nobody.
func (a *app) sayNoReceiver(ctx context.Context, c *client.Local) {
	r, err := c.Notify.ListReceivers(ctx, &fleetv1.ListReceiversRequest{})
	if err == nil && len(r.GetReceivers()) == 0 && helper(ctx, c) == "" {
		a.say("note: no receiver is set up, so nobody is notified of alerts. For an example: warren alerts notify --help")
	}
}

func (a *app) printAlerts(r *fleetv1.ListAlertsResponse, view customerView, started map[string][]remediationJSON) error {
	for _, p := range r.GetProblems() {
		a.say("warning: %s", printable(p))
	}
	out := []alertJSON{}
	var rows [][]string
	for _, one := range r.GetAlerts() {
		shown := alertOf(one)
		shown.Remediations = append(shown.Remediations, started[one.GetId()]...)
		out = append(out, shown)
		where := cmp.Or(one.GetDevice(), onlyIf(one.GetRow() != "" && one.GetCustomer() != "", "customer:"+one.GetCustomer()))
		if n := len(one.GetMachines()); n > 0 {
			where = cmp.Or(where, count(uint64(n)+uint64(one.GetMoreMachines()), cmp.Or(onlyIf(one.GetCause() != "", "device"), "machine")))
		}
		rows = append(rows, []string{
			one.GetId(), alertState(one), one.GetSeverity(), one.GetName(), dash(where), clock(millis(one.GetSince())),
			dash(alertSummary(one) + prefixed("; silenced until ", clock(millis(one.GetSilencedUntil())))),
		})
	}
	switch {
	case a.json:
		// JSON of alerts.
		return a.printJSON(out)
	case len(rows) > 0:
		heading := []string{"ID", "STATE", "SEVERITY", "ALERT", "DEVICE", "SINCE", "SUMMARY"}
		if err := a.tableWithCustomers(view, heading, rows, mapped(r.GetAlerts(), customersOfAlert)); err != nil {
			return err
		}
		return a.printRemediations(out)
	case r.GetWithheld() > 0:
		a.say("The machines you have access to%s have no alerts.", prefixed(" at ", view.code))
	default:
		a.say("There are no alerts%s.", prefixed(" for ", view.code))
	}
	return nil
}

// alertSummary adds what the register knows of an alert's device.
func alertSummary(one *fleetv1.Alert) string {
	if operations := alertOf(one).Operations; len(operations) > 0 {
		return one.GetSummary() + "; affects " + strings.Join(operations, ", ")
	}
	return one.GetSummary() + onlyIf(one.GetCriticalComponent(), "; affects a critical component")
}

func alertState(one *fleetv1.Alert) string {
	switch state := one.GetState(); {
	case state == "resolved":
		return commas(state+" at "+clock(millis(one.GetResolvedAt())), one.GetResolvedReason())
	case one.GetSilencedUntil() != 0:
		return state + ", silenced by " + one.GetSilencedBy()
	case one.GetAcknowledgedBy() != "":
		return state + ", acknowledged by " + one.GetAcknowledgedBy()
	case one.GetStale():
		return state + ", no fresh reading"
	default:
		return state
	}
}

func alertOf(one *fleetv1.Alert) alertJSON {
	out := alertJSON{
		ID: one.GetId(), Name: one.GetName(), Device: one.GetDevice(), Severity: one.GetSeverity(), State: one.GetState(),
		Since: stamp(millis(one.GetSince())), Summary: one.GetSummary(), AcknowledgedBy: one.GetAcknowledgedBy(),
		Devices: []string{}, Action: one.GetAction(), Labels: one.GetLabels(),
		SilencedBy: one.GetSilencedBy(), SilencedUntil: stamp(millis(one.GetSilencedUntil())), Reason: one.GetReason(),
		ResolvedAt: stamp(millis(one.GetResolvedAt())), ResolvedReason: one.GetResolvedReason(),
		Stale: one.GetStale(), Remediations: []remediationJSON{},
		Customer: one.GetCustomer(), Customers: customersOfAlert(one), Row: one.GetRow(), CriticalComponent: one.GetCriticalComponent(),
		Operations: nonNil(mapped(one.GetOperations(), func(op *fleetv1.AffectedOperation) string { return cmp.Or(op.GetName(), "and others") })),
	}
	for _, m := range one.GetMachines() {
		out.Devices = append(out.Devices, m.GetDevice())
	}
	if len(out.Devices) == 0 && out.Device != "" {
		out.Devices = []string{out.Device}
	}
	return out
}

func alertIDs(ctx context.Context, c *client.Local) (ids []string) {
	r, _ := c.Alerts.List(ctx, &fleetv1.ListAlertsRequest{Limit: 200})
	for _, one := range r.GetAlerts() {
		ids = append(ids, cobra.CompletionWithDesc(one.GetId(), printable(one.GetName()+" "+one.GetDevice())))
	}
	return ids
}
