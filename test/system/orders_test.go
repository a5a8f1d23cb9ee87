//go:build linux

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"warren/internal/simulated"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/waittest"
)

// killPoller kills the node's poller program, and waits for the next.
func (o *daemon) killPoller() {
	o.mesh.t.Helper()
	killed := 0
	until(o.mesh.t, timeout, "another poller program runs", func() bool {
		pid := o.pollerPID()
		if killed == 0 && pid != 0 {
			killed = pid
			_ = syscall.Kill(pid, syscall.SIGKILL) // else no other comes
		}
		return pid != 0 && pid != killed
	})
}

// pollerPID is that of the poller program among the node's children, or 0.
func (o *daemon) pollerPID() int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", o.proc.PID()))
	for _, list := range lists {
		pids, _ := os.ReadFile(list) // the thread may have ended
		for pid := range strings.FieldsSeq(string(pids)) {
			if line, _ := os.ReadFile("/proc/" + pid + "/cmdline"); strings.HasPrefix(string(line), "warren-poller") {
				n, _ := strconv.Atoi(pid) // the kernel has written it
				return n
			}
		}
	}
	return 0
}

// The sensors hear their commands and are slow to install, so that the poller dies while it awaits
// outcomes, has an order that is not sent, and has not been handed most of the roll-out.
func TestNoSensorIsUpdatedTwiceThoughItsPollerIsKilled(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	const count, atOnce = 30, 10
	broker := mqtttest.Start(t)
	sensors, err := simulated.New(broker.Client(t), count)
	if err != nil {
		t.Fatal(err)
	}
	var reporting sync.WaitGroup
	t.Cleanup(reporting.Wait)
	reporting.Go(func() { sensors.Run(t.Context(), time.Second) })
	each := func(use func(*simulated.Sensor)) {
		for i := range count {
			sensors.With(simulated.Name(i), use)
		}
	}
	commanded := func() (names []string) {
		each(func(s *simulated.Sensor) {
			for range s.Updates {
				names = append(names, s.Name)
			}
		})
		return names
	}
	each(func(s *simulated.Sensor) { s.Stubborn = true })

	m := newMesh(t)
	hq := m.found()
	first, second := m.join(hq, "left"), m.join(hq, "right")
	hq.must(append([]string{"sources", "add", "mqtt", "plant", broker.URL(), "--every", "5s", "--poller", "left", "--poller", "right"}, simulated.Flags()...)...)
	until(t, timeout, "all sensors are listed", func() bool { return strings.Count(hq.must("sensors"), ".plant") == count })
	if hq.shows("plant", "online", "").Poller == second.name {
		first, second = second, first
	}
	jobHas := func(name, words string) {
		t.Helper()
		until(t, timeout, name+" has "+words, func() bool { return strings.Contains(hq.run("job", "show", name, "--json").Stdout, words) })
	}

	hq.must("sensors", "update", "plant", "--to", "2.0", "--name", "all", "--parallel", fmt.Sprint(atOnce), "--yes")
	until(t, timeout, "the first sensors have the command", func() bool { return len(commanded()) == atOnce })
	again, tenth := commanded()[0], commanded()[atOnce-1]
	hq.must("sensors", "update", again+".plant", "--to", "3.0", "--name", "one", "--yes")
	jobHas("one", "busy with job")

	first.killPoller()
	hq.must("sensors", "set", again+".plant", "area=yard", "--yes") // so the new program has the orders
	first.crash()
	until(t, timeout, "the other poller takes over", func() bool { return hq.shows("plant", "online", "").Poller == second.name })
	first.up()
	hq.must("sensors", "set", again+".plant", "area=shed", "--yes")
	if got := commanded(); len(got) != atOnce {
		t.Fatal("commands have gone to ", got)
	}

	each(func(s *simulated.Sensor) {
		s.Stubborn = false
		if s.Updates > 0 {
			s.Firmware = "2.0"
		}
	})
	jobHas("all", fmt.Sprintf(`"done": %d`, count))
	jobHas("one", `"done": 1`)
	each(func(s *simulated.Sensor) {
		if got := fmt.Sprint(s.Updates, " ", s.Firmware); s.Name == again && got != "2 3.0" || s.Name != again && got != "1 2.0" {
			t.Errorf("%s has had commands and has the version: %s", s.Name, got)
		}
	})
	until(t, timeout, "the audit log names the sensors", func() bool {
		log := hq.must("--json", "audit")
		return strings.Contains(log, "sensor update 2.0") && strings.Contains(log, tenth+".plant")
	})
}
