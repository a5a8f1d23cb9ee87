package main

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

type thresholdJSON struct {
	Rule      string `json:"rule"`
	Threshold string `json:"threshold"`
	Unit      string `json:"unit"`
	// Default is null for a rule that can only be switched off, and for a limit on a sensor's value. So are
	// `min` and `max`.
	Default     *float64         `json:"default"`
	Min         *float64         `json:"min"`
	Max         *float64         `json:"max"`
	InForce     bool             `json:"in_force"`
	Adjustments []adjustmentJSON `json:"adjustments"`
	// Holds is the adjustment that holds for the device, and is there only with `--device`. Its `on` may
	// also be `default`.
	Holds *adjustmentJSON `json:"holds,omitempty"`
}

type adjustmentJSON struct {
	// On is `everything`, `customer:C`, `site:S` or a device's name.
	On    string   `json:"on"`
	Off   bool     `json:"off"`
	Value *float64 `json:"value"`
}

func adjustmentsOf(list ...*fleetv1.Adjustment) []adjustmentJSON {
	out := []adjustmentJSON{}
	for _, one := range list {
		out = append(out, adjustmentJSON{adjustedFor(one), one.GetOff(), one.Value})
	}
	return out
}

func adjustedFor(one *fleetv1.Adjustment) string { return cmp.Or(one.GetTarget(), "everything") }

func newAlertsThresholds(a *app) *cobra.Command {
	var device string
	cmd := &cobra.Command{
		Use:   "thresholds [RULE]",
		Short: "List and change thresholds, and switch rules off",
		Long: `List the alert rules with their default thresholds and their adjustments. An
adjustment is for everything, a customer, a site or one device, and the nearest
wins. With --device, say what holds there and why.`,
		Example: `  warren alerts thresholds
  warren alerts thresholds DiskFull --device web-1
  warren alerts thresholds set DiskFull 90 --on customer:acme`,
		Args:              upTo(1),
		ValidArgsFunction: a.completing(thresholdRules),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
			req := &fleetv1.ListThresholdsRequest{}
			if device != "" {
				if req.Node, err = alertedDevice(ctx, c, device); err != nil {
					return err
				}
			}
			r, err := c.Thresholds.List(ctx, req)
			if err != nil {
				return err
			}
			rules := slices.DeleteFunc(r.GetRules(), func(one *fleetv1.RuleThreshold) bool {
				alert, _, _ := strings.Cut(one.GetRule(), ":")
				ofAlert := len(args) > 0 && one.GetSensorLimit() && strings.EqualFold(alert, args[0])
				return len(args) > 0 && !strings.EqualFold(one.GetRule(), args[0]) && !ofAlert
			})
			if len(args) > 0 && len(rules) == 0 {
				return fault.New(fault.NotFound, "no alert rule is named %q", args[0]).Try("warren alerts thresholds")
			}
			return a.printThresholds(rules, device != "")
		}),
	}
	cmd.Flags().StringVar(&device, "device", "", "say what holds for this device or source")
	a.completeFlag(cmd, "device", devices)
	cmd.AddCommand(
		a.changingThresholds(&cobra.Command{
			Use:   "set RULE VALUE",
			Short: "Set the threshold of a rule, or switch it off or on",
			Long: `Set the threshold of a rule in its unit. The value off switches the rule off, and
on switches it on again where it is off for a wider group. For admins and
managers.

SensorHigh:NAME and SensorLow:NAME are limits on the sensors' value with that
name, in the sensor's own unit. Put -- before a number below zero.`,
			Example: `  warren alerts thresholds set DiskFull 90
  warren alerts thresholds set DiskFull 98 --on backup-1
  warren alerts thresholds set RebootPending off --on customer:acme
  warren alerts thresholds set SensorHigh:temperature 8 --on fridge.kitchen
  warren alerts thresholds set SensorHigh:temperature --on freezer.kitchen -- -15`,
			Args: exactArgs("RULE", "VALUE"),
		}),
		a.changingThresholds(&cobra.Command{
			Use:     "unset RULE",
			Short:   "Remove an adjustment of a rule",
			Example: "  warren alerts thresholds unset DiskFull --on backup-1",
			Args:    exactArgs("RULE"),
		}))
	return cmd
}

func (a *app) printThresholds(rules []*fleetv1.RuleThreshold, ofDevice bool) error {
	out := []thresholdJSON{}
	var rows [][]string
	for _, r := range rules {
		one := thresholdJSON{Rule: r.GetRule(), Threshold: r.GetName(), Unit: r.GetUnit(), InForce: !r.GetMissing(), Adjustments: adjustmentsOf(r.GetAdjustments()...)}
		own := &fleetv1.Adjustment{Target: "default"}
		if r.GetSensorLimit() {
			own.Off = true
		} else if r.GetName() != "" {
			one.Default = &r.DefaultValue
			one.Min = &r.Min
			one.Max = &r.Max
			own.Value = &r.DefaultValue
		}
		row := []string{r.GetRule(), dash(r.GetName()), cmp.Or(onlyIf(r.GetMissing(), "not in force"), client.Setting(own, r.GetUnit()))}
		holds := cmp.Or(r.GetHolds(), own)
		if ofDevice {
			one.Holds = &adjustmentsOf(holds)[0]
			rows = append(rows, append(row, client.Setting(holds, r.GetUnit()), onlyIf(holds != own, "set for ")+adjustedFor(holds)))
		} else if len(r.GetAdjustments()) == 0 {
			rows = append(rows, append(row, dash(""), dash("")))
		} else {
			for _, each := range r.GetAdjustments() {
				unused := onlyIf(each.Value != nil && r.GetName() == "", " (no effect)")
				rows = append(rows, append(slices.Clone(row), client.Setting(each, r.GetUnit())+unused, adjustedFor(each)))
			}
		}
		out = append(out, one)
	}
	switch {
	case a.json:
		// JSON of alerts thresholds.
		return a.printJSON(out)
	case len(rows) == 0:
		a.say("No alert rules are in force.")
		return nil
	case ofDevice:
		return a.table([]string{"RULE", "THRESHOLD", "DEFAULT", "HOLDS", "WHY"}, rows)
	}
	return a.table([]string{"RULE", "THRESHOLD", "DEFAULT", "ADJUSTED", "FOR"}, rows)
}

// negativeNumber finds one at the end of an error about an unknown flag.
var negativeNumber = regexp.MustCompile(`-[0-9][0-9.]*$`)

// changingThresholds completes set and unset, which lacks the value.
func (a *app) changingThresholds(cmd *cobra.Command) *cobra.Command {
	req := &fleetv1.SetThresholdRequest{}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, given []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(given) == 1 && cmd.Name() == "set" {
			return []string{"off", "on"}, cobra.ShellCompDirectiveNoFileComp
		}
		return a.completing(thresholdRules)(cmd, given, typed)
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Rule = args[0]
		req.Value = strings.TrimSpace(cmp.Or(args[1:]...))
		if len(args) > 1 && req.GetValue() == "" {
			return fault.New(fault.Invalid, "the value is empty").Try("a number, off or on")
		}
		r, err := c.Thresholds.Set(ctx, req)
		if err != nil {
			return err
		}
		before := r.GetBefore()
		if a.json {
			// JSON of alerts thresholds set, alerts thresholds unset.
			return a.printJSON(struct {
				Rule string `json:"rule"`
				// Before has the adjustments that are replaced or removed, and `after` has those that take
				// their place.
				Before []adjustmentJSON `json:"before"`
				After  []adjustmentJSON `json:"after"`
				DryRun bool             `json:"dry_run"`
			}{before.GetRule(), adjustmentsOf(before.GetAdjustments()...), adjustmentsOf(r.GetAfter()...), req.GetDryRun()})
		}
		a.sayCustomersOf(ctx, c, slices.DeleteFunc(req.GetSelector(), isGroupWord)...)
		is := cmp.Or(onlyIf(req.GetDryRun(), "would be"), "is")
		for _, one := range r.GetAfter() {
			a.say("%s", printable(fmt.Sprintf("%s %s %s%s for %s.", before.GetRule(), is, onlyIf(one.Value != nil, "at "), client.Setting(one, before.GetUnit()), adjustedFor(one))))
		}
		for _, one := range before.GetAdjustments() {
			a.say("%s", printable(fmt.Sprintf("The earlier adjustment for %s (%s) %s removed.", adjustedFor(one), client.Setting(one, before.GetUnit()), is)))
		}
		return nil
	})
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if number := negativeNumber.FindString(err.Error()); number != "" {
			return fault.New(fault.Invalid, "%s was taken for a flag", number).Try("the flags first, and at the end: -- %s", number)
		}
		return cmd.Root().FlagErrorFunc()(cmd, err)
	})
	cmd.Flags().StringArrayVar(&req.Selector, "on", nil, "a device, site:S or customer:C; may be repeated (default everything)")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show what would happen, change nothing")
	_ = cmd.RegisterFlagCompletionFunc("on", a.withAgentless(a.completeSelector, true)) // the flag is there
	return cmd
}

// isGroupWord tells site:S and customer:C from the name of a device.
func isGroupWord(word string) bool { return strings.Contains(word, ":") }

func thresholdRules(ctx context.Context, c *client.Local) (names []string) {
	r, _ := c.Thresholds.List(ctx, &fleetv1.ListThresholdsRequest{})
	for _, one := range r.GetRules() {
		names = append(names, printable(one.GetRule()))
	}
	return names
}
