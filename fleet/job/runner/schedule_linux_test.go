package runner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
)

// day is a time in the first days of 2030, in Tokyo.
func day(n, hour, minute int) time.Time {
	return time.Date(2030, 1, n, hour, minute, 0, 0, must(time.LoadLocation("Asia/Tokyo")))
}

func when(s *jobv1.Schedule) option {
	s.Zone = "Asia/Tokyo"
	return func(d *job.Draft) {
		d.Manifest.Direct = false
		d.Manifest.Terms = &jobv1.Terms{Schedule: s}
		d.Manifest.Expires = day(20, 0, 0).UnixMilli()
	}
}

func (m *machine) rebootAt(t time.Time) { m.reboot(t.Sub(m.clock())) }

func (m *machine) due(res *jobv1.Result, want time.Time) {
	m.t.Helper()
	m.want(res, scheduled, "")
	if res.GetDue() != want.UnixMilli() {
		m.t.Fatalf("due at %s, want %s", time.UnixMilli(res.GetDue()).In(want.Location()), want)
	}
}

func TestARunWaitsForItsTime(t *testing.T) {
	m := newMachine(t)
	m.at(day(1, 12, 0))
	punctual := m.sign(counts, when(&jobv1.Schedule{At: "2030-01-02T03:00"}))
	strict := m.sign(counts, when(&jobv1.Schedule{At: "2030-01-03T03:00"}))
	patient := m.sign("true", when(&jobv1.Schedule{At: "2030-01-03T03:00", WhenOnline: true}))
	nightly := m.sign("true", when(&jobv1.Schedule{At: "2030-01-03T00:00", Window: "02:00-04:00"}))
	tooLate := m.sign(counts, when(&jobv1.Schedule{At: "2030-01-19T00:00", WhenOnline: true}))
	m.due(m.hand(punctual, 0), day(2, 3, 0))
	m.due(m.hand(nightly, 0), day(3, 2, 0))
	for _, j := range []*job.Job{strict, patient, tooLate} {
		m.hand(j, 0)
	}
	m.at(day(2, 3, 0))
	m.want(m.end(punctual, 1), done, "")

	m.rebootAt(day(3, 9, 0))
	m.want(m.end(strict, 1), offline, "--when-online")
	m.want(m.end(patient, 1), done, "")
	m.due(m.hand(nightly, 0), day(4, 2, 0))
	m.rebootAt(day(5, 3, 30))
	m.want(m.end(nightly, 1), done, "")
	m.rebootAt(day(21, 0, 0))
	m.want(m.end(tooLate, 1), skipped, "expired")
	m.equal(m.file("count"), "ran\n")
}

func TestARecurringJobRunsByTheMachinesClock(t *testing.T) {
	m := newMachine(t)
	m.at(day(1, 12, 0))
	strict := m.sign(counts, when(&jobv1.Schedule{Every: "0 3 * * *"}))
	patient := m.sign("echo ran >>patient", when(&jobv1.Schedule{Every: "0 3 * * *", WhenOnline: true}))
	m.due(m.hand(strict, 0), day(2, 3, 0))
	m.hand(patient, 0)
	m.want(m.hand(strict, job.Minute(day(2, 3, 0))), denied, "no run with the number")

	m.rebootAt(day(2, 3, 1))
	if res := m.end(strict, 1); res.GetState() != done || res.GetRun() != job.Minute(day(2, 3, 0)) {
		t.Errorf("%v", res)
	}
	m.end(patient, 1)
	m.rebootAt(day(1, 3, 0))
	m.due(m.hand(strict, 0), day(3, 3, 0))

	m.rebootAt(day(6, 9, 0))
	m.want(m.end(strict, 2), offline, "")
	m.want(m.end(patient, 2), done, "")
	m.due(m.hand(patient, 0), day(7, 3, 0))

	if _, err := m.Withdraw(from(t.Context(), controller), &jobv1.WithdrawRequest{Id: patient.GetId()}); err != nil {
		t.Fatal(err)
	}
	m.revoked.Store(true)
	m.at(day(7, 3, 0))
	m.want(m.end(strict, 3), denied, "no grant")
	m.revoked.Store(false)
	m.due(m.hand(patient, 0), day(8, 3, 0))
	m.stop()
	m.equal(m.file("count")+m.file("patient"), "ran\nran\nran\n")
}

func TestAWindowLetsOnlyTheLatestRunStart(t *testing.T) {
	m := newMachine(t)
	m.at(day(1, 12, 30))
	j := m.sign(counts, when(&jobv1.Schedule{Every: "@hourly", Window: "22:30-23:00"}))
	m.due(m.hand(j, 0), day(1, 22, 30))
	m.rebootAt(day(1, 15, 0))
	m.at(day(1, 22, 30))
	if res := m.end(j, 1); res.GetState() != done || res.GetRun() != job.Minute(day(1, 22, 0)) {
		t.Errorf("%v", res)
	}
}

// S-11: a controller hands out only the runs that a schedule has.
func TestAStagedRunIsHeldUntilItsMinute(t *testing.T) {
	m := newMachine(t)
	m.at(day(2, 12, 0))
	j := m.sign(counts, when(&jobv1.Schedule{Every: "0 3 * * *"}), func(d *job.Draft) { d.Manifest.Terms.Rollout = &jobv1.Rollout{Parallel: 1} })
	for _, run := range []uint64{0, job.Minute(day(2, 12, 0)), job.Minute(day(2, 3, 0)), 1 << 63} {
		m.want(m.hand(j, run), denied, "no run with the number")
	}
	m.due(m.hand(j, job.Minute(day(3, 3, 0))), day(3, 3, 0))
	m.due(m.hand(j, job.Minute(day(4, 3, 0))), day(4, 3, 0))
	m.want(m.end(j, 1), skipped, "the next run came")
	m.at(day(4, 3, 0))
	m.want(m.end(j, 2), done, "")
	m.want(m.hand(j, job.Minute(day(3, 3, 0))), skipped, "")
	m.equal(m.file("count"), "ran\n")
}

func TestChecks(t *testing.T) {
	m := newMachine(t)
	j := m.sign(`echo >>count; . ./says`, standing, terms(&jobv1.Terms{Name: "queue", TimeoutSeconds: 600, Check: &jobv1.Check{EverySeconds: 600}}))
	samples := func(want string) {
		t.Helper()
		waittest.Until(t, "the samples "+want, func() bool { return fmt.Sprint(m.Samples()) == want })
	}
	next := func(after time.Duration, says string, status, value int) {
		t.Helper()
		m.write("says", says)
		m.at(m.clock().Add(after))
		samples(fmt.Sprintf("[{warren_check_status queue %d} {warren_check_value queue %d}]", status, value))
	}
	m.write("says", "echo OK: 5 in eth0; echo 99")
	m.want(m.hand(j, 0), scheduled, "")
	samples("[{warren_check_status queue 0} {warren_check_value queue 5}]")
	m.equal(string(m.end(j, 1).GetStdout()), "OK: 5 in eth0\n")
	next(10*time.Minute, "echo OK: 6", 0, 6) // no news
	next(10*time.Minute, "echo CRITICAL: 700; exit 2", 2, 700)
	m.want(m.end(j, 2), failed, "exit code 2")
	next(time.Hour, "echo CRITICAL: 800; exit 2", 2, 800)
	m.equal(string(m.end(j, 3).GetStdout()), "CRITICAL: 800\n")
	if ends := m.ends(j); len(ends) != 3 || ends[0].GetRun() >= ends[1].GetRun() || strings.Count(m.file("count"), "\n") != 4 {
		t.Errorf("results: %v", ends)
	}

	m.write("says", untilGo)
	m.restart()
	m.await("started")
	samples("[{warren_check_status queue 2} {warren_check_value queue 800}]")
	if err := m.cancelAs(anna, j); err != nil {
		t.Fatal(err)
	}
	m.gone(m.file("started"))
	samples("[]")
	m.stop()
	if len(m.notes) != 2 || !strings.HasPrefix(m.notes[0].What, "check every 10m0s, job ") {
		t.Errorf("notes: %+v", m.notes)
	}
}

func TestWhatAFailingCheckSays(t *testing.T) {
	m := newMachine(t)
	want := map[string]string{}
	for name, c := range map[string]struct{ script, says string }{
		"db":     {`echo "DB not answering on 5432 | up=0"; echo more; exit 2`, "DB not answering on 5432"},
		"stderr": {`echo; echo "no such host" >&2; exit 1`, "no such host"},
		"secret": {`printf '\033[31m%.4s\033[0m%s is refused' "$TOKEN" "${TOKEN#????}"; exit 1`, "*** is refused"},
		"silent": {`exit 1`, ""},
		"fine":   {`echo OK`, ""},
	} {
		j := m.sign(c.script, stored, terms(&jobv1.Terms{Name: name, Check: &jobv1.Check{EverySeconds: 600}}),
			func(d *job.Draft) { d.Secrets = map[string]string{"TOKEN": "hunter2-x"} })
		m.hand(j, 0)
		m.end(j, 1)
		if c.says != "" {
			want[name] = c.says
		}
	}
	m.equal(fmt.Sprint(m.Complaints()), fmt.Sprint(want))
}
