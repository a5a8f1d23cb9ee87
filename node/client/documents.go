package client

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/internal/outline"
	"warren/node/fault"
)

// The kinds of configuration documents that users write as files: alert rules, the receivers of
// alert notifications, and the storage settings for metrics.
const (
	Rules     = fleet.RulesDocument
	Receivers = fleet.ReceiversDocument
	Storage   = fleet.StorageDocument
)

// Setting describes an adjustment of an alert rule: "off", "on", or its threshold with a unit.
func Setting(a *fleetv1.Adjustment, unit string) string { return fleet.FormatAdjustment(a, unit) }

// OutlineOfReceivers has the receivers of a file, for a comparison with another.
func OutlineOfReceivers(text []byte) outline.Outline { return receivers.OutlineOf(text) }

// NoDocument is the error reason for a document that is not in force.
const NoDocument = "no-document"

// Checker validates configuration files by sending them to the telemetry program, the helper
// process that stores metrics and evaluates alerts on a controller.
type Checker struct {
	Alerts fleetv1connect.AlertServiceClient
	Notify fleetv1connect.NotifyServiceClient
	Query  fleetv1connect.QueryServiceClient
}

// NewChecker returns a Checker that calls the telemetry program through c.
func NewChecker(c *connect.Client) Checker {
	return Checker{
		Alerts: fleetv1connect.NewAlertServiceClient(c),
		Notify: fleetv1connect.NewNotifyServiceClient(c),
		Query:  fleetv1connect.NewQueryServiceClient(c),
	}
}

// CustomerReceivers is the kind of a customer's own receivers file.
const CustomerReceivers = fleet.CustomerReceiversDocument

// Checked is the result of checking a valid file.
type Checked struct {
	// Shown is the text without its secrets.
	Shown string
	// Summary describes the file's contents.
	Summary []string
	// Warnings lists its probable mistakes.
	Warnings []string
}

// Check validates a document, and returns a fault.Invalid error if it could not be applied.
func (c Checker) Check(ctx context.Context, kind string, text []byte) (Checked, error) {
	if len(bytes.TrimSpace(text)) == 0 { // a failed "show > FILE" leaves an empty file
		return Checked{}, fault.New(fault.Invalid, "the file is empty").Try("another file; reset goes back to the defaults")
	}

	switch kind {
	case Rules:
		r, err := c.Alerts.CheckRules(ctx, &fleetv1.CheckRulesRequest{Content: text})
		summary := fmt.Sprintf("Alerting rules: %d. Recording rules: %d.", r.GetAlertingRules(), r.GetRecordingRules())
		return Checked{Shown: string(text), Summary: []string{summary}, Warnings: r.GetWarnings()}, err
	case Receivers:
		return c.CheckReceivers(ctx, &fleetv1.CheckReceiversRequest{Text: text, Placeholders: true})
	case Storage:
		r, err := c.Query.CheckStorage(ctx, &fleetv1.CheckStorageRequest{Body: text})
		return Checked{Shown: r.GetRedacted(), Summary: r.GetSummary()}, err
	}
	return Checked{}, fault.New(fault.Invalid, "documents of kind %.40q are not written as files", kind).Try("rules, receivers or storage")
}

// CheckReceivers validates the mesh's receivers file or a customer's own.
func (c Checker) CheckReceivers(ctx context.Context, req *fleetv1.CheckReceiversRequest) (Checked, error) {
	r, err := c.Notify.Check(ctx, req)
	if len(r.GetErrors()) > 0 {
		return Checked{}, joinReceiverErrors(r.GetErrors())
	}

	summary := fmt.Sprintf("Receivers: %d. Routes: %d.", len(r.GetReceivers()), r.GetRoutes())
	return Checked{Shown: r.GetRedacted(), Summary: []string{summary}, Warnings: r.GetWarnings()}, err
}

func joinReceiverErrors(list []*fleetv1.ReceiversError) error {
	var parts, withoutLines []string
	for _, e := range list {
		text := e.GetMessage()
		withoutLines = append(withoutLines, text)
		if e.GetLine() > 0 {
			text = fmt.Sprintf("line %d: %s", e.GetLine(), text)
		}
		parts = append(parts, text)
	}
	return fault.New(fault.Invalid, "%s", strings.Join(parts, "; ")).Try("warren alerts notify --help, which has an example and lists the keys").
		Says(fault.BadReceiver, strings.Join(withoutLines, "; "))
}
