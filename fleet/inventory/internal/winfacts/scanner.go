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

// Instance is the properties of an instance of a WMI class, as package com gives them.
type Instance = map[string]any

func property[T any](i Instance, name string) T {
	value, _ := i[name].(T)
	return value
}

// Product is a virus scanner or a firewall that has registered with Windows Security.
type Product struct {
	Name string
	// Current is about a scanner's signatures.
	On, Current bool
}

// OtherProduct is the best of the instances in root\SecurityCenter2 that are not
// Microsoft's own, and false where there is none. Their productState is not documented:
// bit 12 alone is set in its nibble while one protects, and bit 4 while it is out of date.
func OtherProduct(all []Instance) (best Product, ok bool) {
	const defender = "{D68DDC3A-831F-4fae-9E44-DA132C1ACF46}"
	for _, i := range all {
		state := property[int64](i, "productState")
		p := Product{Name: property[string](i, "displayName"), On: state&0xf000 == 0x1000, Current: state&0x10 == 0}
		if strings.EqualFold(property[string](i, "instanceGuid"), defender) {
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

// Defender reads MSFT_MpComputerStatus. It is not in charge while it is switched off or
// leaves the work to another scanner.
func Defender(status Instance) (scanner *fleetv1.Antivirus, inCharge bool) {
	mode := property[string](status, "AMRunningMode") // older versions have none
	inCharge = property[bool](status, "AntivirusEnabled") && (mode == "" || mode == "Normal")
	return &fleetv1.Antivirus{
		Name: "Microsoft Defender", Running: inCharge && property[bool](status, "RealTimeProtectionEnabled"),
		SignaturesTime: unixMilli(property[string](status, "AntivirusSignatureLastUpdated")),
	}, inCharge
}

// Findings returns the detections (MSFT_MpThreatDetection) that Defender has not dealt with. It
// adds all detections after recent, so that quarantined files are reported too. threats are
// instances of MSFT_MpThreat. The result is sorted by path, with one finding for each path.
func Findings(detections, threats []Instance, recent time.Time) []*fleetv1.VirusFinding {
	const (
		cleaned     = 2
		quarantined = 3
		removed     = 4
		allowed     = 5
		blocked     = 6
	)
	byID := map[string]Instance{}
	for _, t := range threats {
		byID[property[string](t, "ThreatID")] = t
	}
	byPath := map[string]*fleetv1.VirusFinding{}
	for _, d := range detections {
		id := property[string](d, "ThreatID")
		status := property[int64](d, "ThreatStatusID")
		found := unixMilli(property[string](d, "InitialDetectionTime"))
		active := property[bool](byID[id], "IsActive") && !slices.Contains([]int64{cleaned, quarantined, removed, blocked}, status)
		if status == allowed || !active && found < recent.UnixMilli() {
			continue
		}
		if path := place(property[[]string](d, "Resources")); found >= byPath[path].GetTime() {
			byPath[path] = &fleetv1.VirusFinding{Path: path, Signature: cmp.Or(property[string](byID[id], "ThreatName"), "threat "+id), Time: found}
		}
	}
	return slices.SortedFunc(maps.Values(byPath), func(a, b *fleetv1.VirusFinding) int { return cmp.Compare(a.GetPath(), b.GetPath()) })
}

// place is the first file among resources such as `file:_C:\a.exe`. Of other kinds it
// names only the kind: a command line or an address may hold a secret.
func place(resources []string) string {
	first := ""
	for _, r := range resources {
		kind, path, _ := strings.Cut(r, ":_")
		first = cmp.Or(first, kind)
		if kind == "file" || kind == "containerfile" {
			return path
		}
	}
	return "(" + cmp.Or(first, "unknown") + ")"
}

// unixMilli reads a CIM_DATETIME, "20260131235959.000000+060", whose offset is in
// minutes. It is 0 for what is none, or before 1970.
func unixMilli(text string) int64 {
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
