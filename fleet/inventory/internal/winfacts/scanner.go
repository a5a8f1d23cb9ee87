package winfacts

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Instance holds the properties of one instance of a WMI class by name, as package com returns
// them.
type Instance = map[string]any

func propertyOf[T any](i Instance, name string) T {
	value, _ := i[name].(T)
	return value
}

// Product is a virus scanner or a firewall that has registered with Windows Security.
type Product struct {
	Name string
	// Current is true if a scanner's signatures are up to date.
	On, Current bool
}

// OtherProduct returns the best third-party product among instances from root\SecurityCenter2, or
// false if there is none. A product that is switched on is preferred, and then one that is up to
// date.
//
// The property productState is not documented. Its bits 12 to 15 have the value 1 while the product
// protects the machine, and bit 4 is set while it is out of date.
func OtherProduct(all []Instance) (best Product, ok bool) {
	const defenderGUID = "{D68DDC3A-831F-4fae-9E44-DA132C1ACF46}"
	for _, i := range all {
		state := propertyOf[int64](i, "productState")
		p := Product{Name: propertyOf[string](i, "displayName"), On: state&0xf000 == 0x1000, Current: state&0x10 == 0}
		if strings.EqualFold(propertyOf[string](i, "instanceGuid"), defenderGUID) {
			continue
		}

		isBetter := p.On && (!best.On || p.Current && !best.Current)
		if !ok || isBetter {
			best = p
			ok = true
		}
	}
	return best, ok
}

// Defender interprets an instance of MSFT_MpComputerStatus. inCharge is false while Defender is
// switched off or leaves the work to another scanner.
func Defender(status Instance) (scanner *fleetv1.Antivirus, inCharge bool) {
	mode := propertyOf[string](status, "AMRunningMode") // older versions have none
	inCharge = propertyOf[bool](status, "AntivirusEnabled") && (mode == "" || mode == "Normal")
	return &fleetv1.Antivirus{
		Name: "Microsoft Defender", Running: inCharge && propertyOf[bool](status, "RealTimeProtectionEnabled"),
		SignaturesTime: parseCIMTime(propertyOf[string](status, "AntivirusSignatureLastUpdated")),
	}, inCharge
}

// Findings returns the detections (MSFT_MpThreatDetection) that Defender has not dealt with. It
// also includes all detections after since, so that quarantined files are reported too. threats are
// instances of MSFT_MpThreat. The result is sorted by path, with one finding for each path.
func Findings(detections, threats []Instance, since time.Time) []*fleetv1.VirusFinding {
	// The values of ThreatStatusID.
	const (
		cleaned     = 2
		quarantined = 3
		removed     = 4
		allowed     = 5
		blocked     = 6
	)

	threatsByID := map[string]Instance{}
	for _, t := range threats {
		threatsByID[propertyOf[string](t, "ThreatID")] = t
	}

	byPath := map[string]*fleetv1.VirusFinding{}
	for _, d := range detections {
		id := propertyOf[string](d, "ThreatID")
		status := propertyOf[int64](d, "ThreatStatusID")
		detectedAt := parseCIMTime(propertyOf[string](d, "InitialDetectionTime"))
		active := propertyOf[bool](threatsByID[id], "IsActive") && !slices.Contains([]int64{cleaned, quarantined, removed, blocked}, status)
		if status == allowed || !active && detectedAt < since.UnixMilli() {
			continue
		}
		if path := findingPath(propertyOf[[]string](d, "Resources")); detectedAt >= byPath[path].GetTime() {
			byPath[path] = &fleetv1.VirusFinding{Path: path, Signature: cmp.Or(propertyOf[string](threatsByID[id], "ThreatName"), "threat "+id), Time: detectedAt}
		}
	}

	return slices.SortedFunc(maps.Values(byPath), func(a, b *fleetv1.VirusFinding) int { return cmp.Compare(a.GetPath(), b.GetPath()) })
}

// findingPath returns the path of the first file among resources such as `file:_C:\a.exe`. If there
// is no file, it returns only the first resource's kind, because a command line or a URL may hold a
// secret.
func findingPath(resources []string) string {
	firstKind := ""
	for _, r := range resources {
		kind, path, _ := strings.Cut(r, ":_")
		firstKind = cmp.Or(firstKind, kind)
		if kind == "file" || kind == "containerfile" {
			return path
		}
	}
	return "(" + cmp.Or(firstKind, "unknown") + ")"
}

// parseCIMTime converts a CIM_DATETIME to Unix milliseconds. The text has the form
// "20260131235959.000000+060", with the offset in minutes. The result is 0 if the text is invalid
// or the time is before 1970.
func parseCIMTime(text string) int64 {
	const layout = "20060102150405.000000"
	if len(text) != len(layout)+4 {
		return 0
	}
	t, err := time.Parse(layout, text[:len(layout)])
	minutes, offsetErr := strconv.Atoi(text[len(layout):])
	if err != nil || offsetErr != nil {
		return 0
	}
	return max(0, t.Add(-time.Duration(minutes)*time.Minute).UnixMilli())
}
