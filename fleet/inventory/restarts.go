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

// A service is in a restart loop after loopRestarts automatic restarts, each within
// steadyAfter of the one before. systemd itself gives up only on much faster loops.
const (
	loopRestarts = 3
	steadyAfter  = 5 * time.Minute
)

// unitProperties is what "systemctl show" says of each service, by name.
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
	err := m.run(ctx, lines(func(line []byte) { fmt.Fprintf(&text, "%s\n", line) }), "systemctl", args...)
	for block := range strings.SplitSeq(text.String(), "\n\n") {
		all[strings.TrimSuffix(setting(block, "Id", "="), ".service")] = block
	}
	return all, err
}

// startedLately is true where it cannot tell. Asking systemd about all services would
// keep it busy, so the link that it makes at each start chooses which ones.
func (m machine) startedLately(service string, now time.Time) bool {
	info, err := os.Lstat(m.path("/run/systemd/units/invocation:" + service + ".service"))
	return err != nil || now.Sub(info.ModTime()) < 2*steadyAfter
}

// restarts is what a reading keeps of a service that has started lately.
type restarts struct {
	// count is systemd's, and base what it was before the present series of restarts.
	count, base int64
	// waiting tells that the service had ended with an error, and was to be restarted.
	waiting, looping bool
}

// noteRestarts reports whether a service is in a restart loop, and keeps in r what the
// next reading needs for that.
func (r *reading) noteRestarts(name, properties string, waiting bool, req request) bool {
	counter := setting(properties, "NRestarts", "=") // since systemd 235
	now := restarts{count: number(counter), waiting: waiting && setting(properties, "Result", "=") != "success"}
	var last restarts
	_, err := fmt.Sscan(req.last.Kept[name], &last.count, &last.base, &last.waiting, &last.looping)
	switch latest := req.last.Seen[name]; {
	case err != nil, now.count < last.count: // starting it by hand resets the counter
		now.base = now.count
		now.looping = last.looping && now.waiting
		r.Seen[name] = req.now
	case now.count > last.count, now.waiting:
		now.base = last.base
		r.Seen[name] = req.now
		now.looping = last.looping || now.count-now.base >= loopRestarts || now.waiting && last.waiting && (now.count > 1 || counter == "")
	case req.now.Sub(latest) < steadyAfter:
		now.base = last.base
		now.looping = last.looping
		r.Seen[name] = latest
	default:
		now.base = now.count
	}
	r.Kept[name] = fmt.Sprintln(now.count, now.base, now.waiting, now.looping)
	return now.looping
}

// failedBefore names the services that had failed at the last reading.
func failedBefore(req request) (names []string) {
	for _, g := range req.last.Gauges {
		if g.Name == series.ServiceFailed {
			names = append(names, g.Thing)
		}
	}
	return names
}

func hasService(all []*fleetv1.SystemService, name string) bool {
	return slices.ContainsFunc(all, func(s *fleetv1.SystemService) bool { return s.Name == name })
}

// noteRemoved adds series.ServiceRemoved for the failed services that are gone, and
// keeps it for those that went lately.
func (r *reading) noteRemoved(gone []string, req request) {
	for _, name := range gone {
		r.Gauges = append(r.Gauges, gauge{series.ServiceRemoved, name, 1, req.now})
	}
	for _, g := range req.last.Gauges {
		if g.Name == series.ServiceRemoved && req.now.Sub(g.Time) < newFor && !hasService(r.Part.GetServices(), g.Thing) {
			r.Gauges = append(r.Gauges, g)
		}
	}
}
