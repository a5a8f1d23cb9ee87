package rule

import (
	"strconv"
	"strings"
	"time"
)

// Threshold is the one number of a default rule that people may set.
type Threshold struct {
	// Name says which quantity the threshold limits. Default, Min and Max are in Unit.
	Name, Unit        string
	Default, Min, Max float64
	// Wait is the duration of one Unit if the threshold sets the rule's "for". It is 0 if the
	// threshold is a number in the expression.
	Wait time.Duration
	// Hysteresis is how far below the threshold, in Unit, the value must fall for a firing alert to
	// end.
	Hysteresis float64
	// Indirect is set if the expression compares the threshold with something other than the value
	// that it returns.
	Indirect bool

	// operator is the comparison that precedes the threshold in the expression.
	operator string
}

// ThresholdOf returns the adjustable threshold of r, or nil if r has none. Only two kinds of rule
// can have one: a rule with the same name and expression as a rule in defaults, and a limit on a
// sensor's value.
func ThresholdOf(r *Rule, defaults *File) *Threshold {
	if r.IsSensorLimit() {
		return r.sensorLimit
	}

	const day = 24 * time.Hour
	t, known := map[string]Threshold{
		"DiskFull":             {Name: "used", Unit: "%", Default: 95, Min: 1, Max: 100, operator: ">", Hysteresis: 2},
		"InodesLow":            {Name: "used", Unit: "%", Default: 95, Min: 1, Max: 100, operator: ">"},
		"MemoryLow":            {Name: "used", Unit: "%", Default: 95, Min: 1, Max: 100, operator: ">"},
		"CPUBusy":              {Name: "used", Unit: "%", Default: 95, Min: 1, Max: 100, operator: ">"},
		"LoadHigh":             {Name: "load per core", Default: 2, Min: 0.1, Max: 100, operator: ">"},
		"DiskFillingUp":        {Name: "time until full", Unit: "h", Default: 24, Min: 1, Max: 336, operator: "<", Indirect: true},
		"SupplyLow":            {Name: "left", Unit: "%", Default: 10, Min: 0, Max: 100, operator: "<", Indirect: true},
		"UplinkErrors":         {Name: "errors a second", Default: 0.1, Min: 0.01, Max: 10_000, operator: ">"},
		"CertificateExpiring":  {Name: "time left", Unit: "d", Default: 14, Min: 0, Max: 365, operator: "<"},
		"ClockOff":             {Name: "offset", Unit: "s", Default: 60, Min: 5, Max: 86_400, operator: ">"},
		"PackageListsOld":      {Name: "age", Unit: "d", Default: 7, Min: 1, Max: 365, operator: ">"},
		"VirusScannerOutdated": {Name: "age", Unit: "d", Default: 3, Min: 1, Max: 365, operator: ">"},
		"BackupMissing":        {Name: "age", Unit: "h", Default: 48, Min: 1, Max: 8760, operator: ">"},
		"FailedLogins":         {Name: "logins an hour", Default: 30, Min: 1, Max: 100_000, operator: ">="},
		"UnusualLogins":        {Name: "logins an hour", Default: 20, Min: 1, Max: 100_000, operator: ">"},
		"UnusualLoad":          {Name: "load per core", Default: 0.75, Min: 0.1, Max: 100, operator: ">"},
		"UnusualTraffic":       {Name: "traffic", Unit: "MB/s", Default: 2, Min: 0.1, Max: 10_000, operator: ">"},

		MachineDown:              {Name: "time offline", Unit: "s", Min: 10, Max: 604_800, Wait: time.Second},
		"CheckFailing":           {Name: "time failing", Unit: "min", Max: 10_080, Wait: time.Minute},
		"PrinterFault":           {Name: "time failing", Unit: "min", Max: 10_080, Wait: time.Minute},
		"SecurityUpdatesPending": {Name: "time waiting", Unit: "d", Max: 90, Wait: day},
		"RebootPending":          {Name: "time waiting", Unit: "d", Max: 90, Wait: day},
	}[r.Alert]

	for _, d := range defaults.Rules {
		if known && d.Alert == r.Alert && d.Query() == r.Query() {
			if t.Wait != 0 {
				t.Default = float64(r.For) / float64(t.Wait)
			}
			return &t
		}
	}
	return nil
}

// toExprUnit converts a threshold from t.Unit to the number that stands in the expression.
func (t *Threshold) toExprUnit(value float64) float64 {
	switch t.Unit {
	case "%":
		return value / 100
	case "MB/s":
		return value * 1e6
	}
	return value
}

// Exceeds reports whether sample, the value of a match, is beyond threshold, which is in t.Unit.
func (t *Threshold) Exceeds(sample, threshold float64) bool {
	switch t.operator {
	case "<":
		return sample < t.toExprUnit(threshold)
	case ">=":
		return sample >= t.toExprUnit(threshold)
	}
	return sample > t.toExprUnit(threshold)
}

// Wider returns whichever of the thresholds a and b gives more matches.
func (t *Threshold) Wider(a, b float64) float64 {
	if t.operator == "<" {
		return max(a, b)
	}
	return min(a, b)
}

// Expr returns the expression of r, the rule that t belongs to, with threshold in place of the
// default.
func (t *Threshold) Expr(r *Rule, threshold float64) string {
	comparison := func(value float64) string {
		return t.operator + " " + strconv.FormatFloat(t.toExprUnit(value), 'f', -1, 64)
	}
	// Replacing text is safe, because r.Query prints a number the same way however the file spells
	// it.
	pairs := []string{comparison(t.Default), comparison(threshold)}
	if t.Hysteresis != 0 {
		pairs = append(pairs, comparison(t.Default-t.Hysteresis), comparison(threshold-t.Hysteresis))
	}
	return strings.NewReplacer(pairs...).Replace(r.Query())
}
