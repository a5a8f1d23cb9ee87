package runner

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
)

// victimVariable makes the test binary a node that is there to be killed.
const victimVariable = "RUNNER_TEST_VICTIM"

// lines is an outbox that a kill does not lose.
type lines struct{ *os.File }

func (l lines) Put(_ fleet.Lane, entry []byte) error {
	res := &jobv1.Result{}
	if err := proto.Unmarshal(entry, res); err != nil || !job.Over(res.GetState()) {
		return err
	}
	end := job.Word(res.GetState())
	switch {
	case strings.HasPrefix(res.GetReason(), "interrupted: the machine was restarted"):
		end = "rebooted"
	case strings.HasPrefix(res.GetReason(), "interrupted"):
		end = "interrupted"
	}
	_, err := fmt.Fprintln(l, res.GetJob(), res.GetVersion(), end)
	return err
}

// beVictim hands itself jobs from some number on, as a controller does that has lost
// track, and prints each number. Its arguments are its boot, that number, and the end.
func beVictim(dir string) {
	cfg := (&machine{dir: dir}).config()
	cfg.Outbox = lines{must(os.OpenFile(filepath.Join(dir, "results"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))}
	r := New(cfg)
	r.boot = os.Args[1]
	ctx := from(context.Background(), controller)
	go func() { _ = r.Run(ctx) }()
	for i := must(strconv.Atoi(os.Args[2])); i < must(strconv.Atoi(os.Args[3])); i++ {
		req := request(numberedJob(i), 0)
		req.Follow = i%3 == 0
		_ = r.submitRun(ctx, req, func(*jobv1.RunUpdate) error { return nil })
		fmt.Println(i)
	}
	time.Sleep(waittest.Patience)
	os.Exit(1)
}

// numberedJob is the same in every process. Every fifth is a new version of one job.
func numberedJob(i int) *job.Job {
	nonce, version := [16]byte{1, byte(i), byte(i >> 8)}, 1
	if i%5 == 0 {
		nonce, version = [16]byte{2}, i/5+1
	}
	script := fmt.Sprintf("echo $WARREN_JOB %d >>ran; sleep 0.0%d", version, i%4)
	return must(draft(time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC), script, stored, func(d *job.Draft) {
		d.Manifest.Nonce, d.Manifest.Version = nonce[:], uint32(version)
	}).Sign(anna))
}

// R-25, the machine's half: whenever the node is killed, alone or with all that it
// has started, each job runs at most once and each is reported.
func TestFaultR25RunnerKilledAtRandom(t *testing.T) {
	t.Parallel()
	run := faulttest.Begin(t, "R-25")
	random := run.Rand(1)
	jobs := run.Pick(60, 1000)
	m := &machine{t: t, dir: t.TempDir()}
	killRuns := func() {
		m.Runner = New(m.config())
		if err := m.loadLedger(); err != nil {
			t.Fatal(err)
		}
		m.killAll()
	}
	t.Cleanup(killRuns)
	victim := func(first int) (*bufio.Scanner, func()) {
		cmd := exec.Command("/proc/self/exe", fmt.Sprint(m.boots), fmt.Sprint(first), fmt.Sprint(jobs))
		cmd.Env = append(os.Environ(), victimVariable+"="+m.dir)
		cmd.Stderr = os.Stderr
		out := must(cmd.StdoutPipe())
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		return bufio.NewScanner(out), func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	}
	kills := 0
	for next := 0; next < jobs; kills++ {
		handed, kill := victim(max(0, next-random.IntN(8)))
		for until := min(jobs, next+1+random.IntN(4)); next < until; {
			if !handed.Scan() {
				t.Fatal("the node has ended by itself")
			}
			next = max(next, must(strconv.Atoi(handed.Text()))+1)
		}
		time.Sleep(time.Duration(random.IntN(8000)) * time.Microsecond)
		kill()
		if random.IntN(5) == 0 {
			killRuns()
			m.boots++
		}
	}
	_, kill := victim(jobs)
	defer kill()

	ends := map[string]string{}
	waittest.Until(t, "a result of every job", func() bool {
		for line := range strings.Lines(m.file("results")) {
			if strings.HasSuffix(line, "\n") {
				f := strings.Fields(line)
				name, end := f[0]+" "+f[1], f[2]
				if before, ok := ends[name]; ok && before != end {
					t.Fatalf("%s was reported as %s, and then as %s", name, before, end)
				}
				ends[name] = end
			}
		}
		return len(ends) == jobs
	})
	ran, newest := map[string]int{}, 0
	for line := range strings.Lines(m.file("ran")) {
		ran[strings.TrimSpace(line)]++
		if version, ok := strings.CutPrefix(strings.TrimSpace(line), job.ID{2}.String()+" "); ok {
			if must(strconv.Atoi(version)) <= newest {
				t.Errorf("version %s ran after %d", version, newest)
			}
			newest = must(strconv.Atoi(version))
		}
	}
	tally := map[string]int{}
	for name, end := range ends {
		tally[end]++
		// A kill of the node alone interrupts only a run that was about to start.
		if n := ran[name]; !(end == "done" && n == 1 || end == "rebooted" && n <= 1 || (end == "skipped" || end == "interrupted") && n == 0) {
			t.Errorf("%s ran %d times and was reported as %s", name, n, end)
		}
	}
	if tally["done"] == 0 {
		t.Error("no job is done")
	}
	run.Figure("jobs", jobs)
	run.Figure("kills", kills)
	run.Figure("reboots", m.boots)
	run.Figure("ends", tally)
}
