package inventory

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// A service is in a restart loop after loopRestarts automatic restarts, each within steadyAfter of
// the previous one. systemd itself gives up only on much faster loops.
const (
	loopRestarts = 3
	steadyAfter  = 5 * time.Minute
)

// unitProperties returns the output of "systemctl show" for each of the named services.
func (m machine) unitProperties(ctx context.Context, names []string) (map[string]string, error) {
	all := map[string]string{}
	if len(names) == 0 {
		return all, nil
	}

	args := []string{"show", "--property=Id,LoadState,NRestarts,Result", "--"}
	for _, name := range names {
		args = append(args, name+".service")
	}

	var text strings.Builder
	err := m.runProgram(ctx, lineParser(func(line []byte) { fmt.Fprintf(&text, "%s\n", line) }), "systemctl", args...)
	for block := range strings.SplitSeq(text.String(), "\n\n") {
		all[strings.TrimSuffix(findSetting(block, "Id", "="), ".service")] = block
	}
	return all, err
}

// startedRecently reports whether a service has started recently, and returns true if that is
// unknown. It looks at the link that systemd creates at each start. This limits the services that
// systemd is asked about, since asking about all of them would keep it busy.
func (m machine) startedRecently(service string, now time.Time) bool {
	info, err := os.Lstat(m.fullPath("/run/systemd/units/invocation:" + service + ".service"))
	return err != nil || now.Sub(info.ModTime()) < 2*steadyAfter
}

// restartState is the state that a reading saves for a recently started service.
type restartState struct {
	// count is systemd's number of restarts. countBefore is its value before the current series of
	// restarts.
	count, countBefore int64
	// awaitsRestart is true if the service has exited with an error, and systemd is going to
	// restart it.
	awaitsRestart, isLooping bool
}

// trackRestarts reports whether a service is in a restart loop, and saves its restartState in r for
// the next reading. properties is the output of "systemctl show" for the service. inAutoRestart is
// true if systemd is waiting to restart it.
func (r *reading) trackRestarts(name, properties string, inAutoRestart bool, req readRequest) bool {
	counter := findSetting(properties, "NRestarts", "=") // since systemd 235
	current := restartState{count: parseNumber(counter), awaitsRestart: inAutoRestart && findSetting(properties, "Result", "=") != "success"}
	var last restartState
	_, err := fmt.Sscan(req.last.SavedValues[name], &last.count, &last.countBefore, &last.awaitsRestart, &last.isLooping)

	switch lastRestart := req.last.SavedTimes[name]; {
	case err != nil, current.count < last.count:
		// There is no saved state, or a start by hand has reset the counter.
		current.countBefore = current.count
		current.isLooping = last.isLooping && current.awaitsRestart
		r.SavedTimes[name] = req.now
	// The service has been restarted, or is about to be. It is also in a loop if it awaits a
	// restart at two readings in a row, unless the counter shows at most one restart.
	case current.count > last.count, current.awaitsRestart:
		current.countBefore = last.countBefore
		r.SavedTimes[name] = req.now
		current.isLooping = last.isLooping || current.count-current.countBefore >= loopRestarts || current.awaitsRestart && last.awaitsRestart && (current.count > 1 || counter == "")
	// It is too early to call the service steady.
	case req.now.Sub(lastRestart) < steadyAfter:
		current.countBefore = last.countBefore
		current.isLooping = last.isLooping
		r.SavedTimes[name] = lastRestart
	// The service runs steadily, so the series of restarts has ended.
	default:
		current.countBefore = current.count
	}

	r.SavedValues[name] = fmt.Sprintln(current.count, current.countBefore, current.awaitsRestart, current.isLooping)
	return current.isLooping
}

// previouslyFailed returns the names of the services that were failed at the last reading.
func previouslyFailed(req readRequest) (names []string) {
	for _, g := range req.last.Gauges {
		if g.Name == series.ServiceFailed {
			names = append(names, g.Subject)
		}
	}
	return names
}

func hasService(all []*fleetv1.SystemService, name string) bool {
	return slices.ContainsFunc(all, func(s *fleetv1.SystemService) bool { return s.Name == name })
}

// addRemovedGauges adds a series.ServiceRemoved gauge for each failed service that has just been
// removed. It keeps the last reading's gauges of that kind for a day, unless their service has come
// back.
func (r *reading) addRemovedGauges(removed []string, req readRequest) {
	for _, name := range removed {
		r.Gauges = append(r.Gauges, gauge{series.ServiceRemoved, name, 1, req.now})
	}
	for _, g := range req.last.Gauges {
		if g.Name == series.ServiceRemoved && req.now.Sub(g.Time) < recentPeriod && !hasService(r.Part.GetServices(), g.Subject) {
			r.Gauges = append(r.Gauges, g)
		}
	}
}
