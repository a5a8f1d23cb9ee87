package inventory

import (
	"context"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// readServices lists systemd's services. It also reports a service as failed if it is in a restart
// loop, or if it had failed and is still trying to start again.
func (m machine) readServices(ctx context.Context, req readRequest) (reading, error) {
	if !m.hasFile("/run/systemd/system") { // sd_booted(3)
		return reading{}, unsupportedErrorf("the machine does not run systemd")
	}

	var all []*fleetv1.SystemService
	var mayBeRestarting []string
	inAutoRestart := map[string]bool{}
	err := m.runProgram(ctx, lineParser(func(line []byte) {
		if s := parseUnit(string(line)); s != nil {
			all = append(all, s)
			columns := strings.Fields(strings.TrimPrefix(string(line), "*"))
			inAutoRestart[s.Name] = strings.Contains(columns[3], "auto-restart")
			isStopping := columns[2] == "deactivating" // stopping is also a step of each restart
			if s.State == "starting" || s.State == "running" && m.startedRecently(s.Name, req.now) || isStopping {
				mayBeRestarting = append(mayBeRestarting, s.Name)
			}
		}
	}), "systemctl", "list-units", "--type=service", "--all", "--full", "--plain", "--no-legend", "--no-pager")
	if err != nil {
		return reading{}, err
	}

	// systemd stops listing a stopped service that nothing needs. So ask whether the failed
	// services that are no longer listed still exist.
	failedBefore := previouslyFailed(req)
	unlisted := slices.DeleteFunc(slices.Clone(failedBefore), func(name string) bool { return hasService(all, name) })
	properties, err := m.unitProperties(ctx, slices.Concat(mayBeRestarting, unlisted))
	if err != nil {
		return reading{}, err
	}

	// saved only collects the restart states that trackRestarts keeps for the next reading.
	saved := reading{SavedValues: map[string]string{}, SavedTimes: map[string]time.Time{}}
	for _, s := range all {
		isLooping := slices.Contains(mayBeRestarting, s.Name) && saved.trackRestarts(s.Name, properties[s.Name], inAutoRestart[s.Name], req)
		if isLooping || s.State == "starting" && slices.Contains(failedBefore, s.Name) {
			s.State = "failed"
		}
	}

	r := servicesReading(all)
	r.SavedValues = saved.SavedValues
	r.SavedTimes = saved.SavedTimes
	// An unlisted service that systemd can no longer load has been removed.
	r.addRemovedGauges(slices.DeleteFunc(unlisted, func(name string) bool { return findSetting(properties[name], "LoadState", "=") == "loaded" }), req)
	return r, nil
}

// servicesReading returns a reading with the services, and with facts and gauges for the failed
// ones.
func servicesReading(all []*fleetv1.SystemService) reading {
	failed := newFactSet("service")
	r := newReading(&fleetv1.Inventory{Services: all}, failed)
	for _, s := range all {
		if s.State == "failed" {
			failed.values[s.Name] = s.State
			r.Gauges = append(r.Gauges, boolGauge(series.ServiceFailed, s.Name, true))
		}
	}
	r.Gauges = append(r.Gauges, countGauge(series.ServicesFailed, len(failed.values)))
	return r
}

// parseUnit parses a line of "systemctl list-units", with the columns UNIT, LOAD, ACTIVE and SUB.
// It returns nil if the line is not a service, or if the unit is listed only because other units
// mention it.
func parseUnit(line string) *fleetv1.SystemService {
	fields := strings.Fields(strings.TrimPrefix(line, "*"))
	isOtherLine := len(fields) < 4 || !strings.HasSuffix(fields[0], ".service")
	if isOtherLine || fields[1] != "loaded" && fields[2] == "inactive" {
		return nil
	}

	s := &fleetv1.SystemService{Name: strings.TrimSuffix(fields[0], ".service")}
	switch fields[2] {
	case "failed":
		s.State = "failed"
	case "activating":
		s.State = "starting"
	case "inactive", "deactivating":
		s.State = "stopped"
	default:
		s.State = ifElse(fields[3] == "exited", "exited", "running")
	}
	return s
}
