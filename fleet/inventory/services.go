package inventory

import (
	"context"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// services counts as failed one that is in a restart loop, and one that had failed and
// is still starting again.
func (m machine) services(ctx context.Context, req request) (reading, error) {
	if !m.has("/run/systemd/system") { // sd_booted(3)
		return reading{}, lacking("the machine does not run systemd")
	}
	var all []*fleetv1.SystemService
	var lately []string
	waiting := map[string]bool{}
	err := m.run(ctx, lines(func(line []byte) {
		if s := parseUnit(string(line)); s != nil {
			all = append(all, s)
			columns := strings.Fields(strings.TrimPrefix(string(line), "*"))
			waiting[s.Name] = strings.Contains(columns[3], "auto-restart")
			stopping := columns[2] == "deactivating" // which is also a part of each restart
			if s.State == "starting" || s.State == "running" && m.startedLately(s.Name, req.now) || stopping {
				lately = append(lately, s.Name)
			}
		}
	}), "systemctl", "list-units", "--type=service", "--all", "--full", "--plain", "--no-legend", "--no-pager")
	if err != nil {
		return reading{}, err
	}
	// systemd forgets a stopped service that nothing needs, though it still exists.
	before := failedBefore(req)
	unlisted := slices.DeleteFunc(slices.Clone(before), func(name string) bool { return hasService(all, name) })
	properties, err := m.unitProperties(ctx, slices.Concat(lately, unlisted))
	if err != nil {
		return reading{}, err
	}
	notes := reading{Kept: map[string]string{}, Seen: map[string]time.Time{}}
	for _, s := range all {
		looping := slices.Contains(lately, s.Name) && notes.noteRestarts(s.Name, properties[s.Name], waiting[s.Name], req)
		if looping || s.State == "starting" && slices.Contains(before, s.Name) {
			s.State = "failed"
		}
	}
	r := servicesReading(all)
	r.Kept = notes.Kept
	r.Seen = notes.Seen
	r.noteRemoved(slices.DeleteFunc(unlisted, func(name string) bool { return setting(properties[name], "LoadState", "=") == "loaded" }), req)
	return r, nil
}

func servicesReading(all []*fleetv1.SystemService) reading {
	broken := factsOf("service")
	r := found(&fleetv1.Inventory{Services: all}, broken)
	for _, s := range all {
		if s.State == "failed" {
			broken.values[s.Name] = s.State
			r.Gauges = append(r.Gauges, boolean(series.ServiceFailed, s.Name, true))
		}
	}
	r.Gauges = append(r.Gauges, count(series.ServicesFailed, len(broken.values)))
	return r
}

// parseUnit reads the columns UNIT, LOAD, ACTIVE and SUB. It gives nil for a unit
// that others merely mention.
func parseUnit(line string) *fleetv1.SystemService {
	f := strings.Fields(strings.TrimPrefix(line, "*"))
	isNoService := len(f) < 4 || !strings.HasSuffix(f[0], ".service")
	if isNoService || f[1] != "loaded" && f[2] == "inactive" {
		return nil
	}
	s := &fleetv1.SystemService{Name: strings.TrimSuffix(f[0], ".service")}
	switch f[2] {
	case "failed":
		s.State = "failed"
	case "activating":
		s.State = "starting"
	case "inactive", "deactivating":
		s.State = "stopped"
	default:
		s.State = pick(f[3] == "exited", "exited", "running")
	}
	return s
}
