package update

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestUpdate(t *testing.T) {
	for _, format := range []string{formatDeb, formatRPM, ""} {
		play(t, format, func(m *fakeMachine) {
			a := m.release("1.1", programOf("1.1", "works"))
			m.says(a, "warren was updated to 1.1.")
			m.at("1.1")
			if left, _ := os.ReadDir(m.path(linuxWorkDir)); len(left) != 1 || len(m.changes) != 1 || m.changes[0].GetBefore() != "v1.0" {
				t.Errorf("%q: %v are left, and the changes are %v", format, left, m.changes)
			}
			m.says(a, "already at 1.1")
			if m.starts != 2 {
				t.Errorf("%q: the node was started %d times", format, m.starts)
			}
		})
	}
}

func TestRollback(t *testing.T) {
	for behaviour, why := range map[string]string{
		"exits": "exited with an error", "crashes": "crashed 3 times", "hangs": "did not start and answer within 120 s",
		"alone": "reached no other member within 120 s", "freezes": "stopped answering",
	} {
		play(t, formatDeb, func(m *fakeMachine) {
			m.says(m.release("1.1", programOf("1.1", behaviour)), "the node's last words\nfailed: rolled back to v1.0: warren 1.1 "+why+"\n")
			m.at("1.0")
			m.says(m.release("1.2", programOf("1.2", "works")), "updated to 1.2")
			m.at("1.2")
		})
	}
}

func TestOutagesDuringProbation(t *testing.T) {
	for _, c := range []struct {
		before, during Health
		says, ends     string
	}{
		{Health{Peer: true, Controller: true}, Health{Peer: true}, "updated to 1.1", "1.1"},
		{Health{}, Health{}, "updated to 1.1", "1.1"},
		{Health{Controller: true}, Health{}, "reached no controller", "1.0"},
		{Health{Peer: true, Leader: true}, Health{Peer: true}, "found no leader", "1.0"},
		{Health{Peer: true}, Health{}, "its network may be at fault", "1.0"},
	} {
		play(t, formatDeb, func(m *fakeMachine) {
			m.reach = c.before
			m.run = func(ctx context.Context, name string, args ...string) (string, error) {
				if args[0] == "stop" {
					m.with(func() { m.reach = c.during })
				}
				return m.command(ctx, name, args...)
			}
			m.says(m.release("1.1", programOf("1.1", "works")), c.says)
			m.at(c.ends)
		})
	}
}

// A copy of the files at any moment is what a power failure leaves.
func TestPowerFailureAtEveryStep(t *testing.T) {
	for _, behaviour := range []string{"works", "crashes"} {
		var moments []string
		var ids [][]byte
		play(t, formatDeb, func(m *fakeMachine) {
			last := ""
			m.run = func(ctx context.Context, name string, args ...string) (string, error) {
				m.with(func() {
					// The action starts the watcher again while that changes files.
					if call := name + args[0]; call != last && m.checkpoint != nil && !slices.Contains(args, watcherUnitName) {
						last = call
						moments = append(moments, t.TempDir())
						ids = append(ids, m.checkpoint)
						copyFiles(t, m.root, moments[len(moments)-1])
					}
				})
				return m.command(ctx, name, args...)
			}
			m.job(m.t.Context(), m.release("1.1", programOf("1.1", behaviour)), nil)
		})
		ends := map[string]bool{}
		for i, moment := range moments {
			play(t, formatDeb, func(m *fakeMachine) {
				must(t, os.RemoveAll(m.root))
				copyFiles(t, moment, m.root)
				if before, _ := m.loadTrial(); before.Phase == updated {
					m.recorded = "1.1"
				}
				m.boot()
				said, end := m.job(m.t.Context(), nil, ids[i]), "1.0"
				if strings.Contains(said, "updated to 1.1") {
					end = "1.1"
				} else if !strings.Contains(said, "rolled back") {
					t.Errorf("%s, moment %d: %s", behaviour, i, said)
				}
				ends[end] = true
				m.at(end)
			})
		}
		if !ends["1.0"] || ends["1.1"] != (behaviour == "works") {
			t.Errorf("a version that %s ends at %v", behaviour, ends)
		}
	}
}

// copyFiles moves the paths in the trial along.
func copyFiles(t *testing.T, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Error(err)
	}
	const trialFile = linuxWorkDir + "/" + trialFile
	if err := os.WriteFile(to+trialFile, []byte(strings.ReplaceAll(read(to+trialFile), from, to)), 0o600); err != nil {
		t.Error(err)
	}
}

func TestShutdownDuringProbationBootsTheOldVersion(t *testing.T) {
	play(t, formatDeb, func(m *fakeMachine) {
		a := m.release("1.1", programOf("1.1", "hangs"))
		ctx, stop := context.WithTimeout(m.t.Context(), 20*time.Second)
		defer stop()
		if said := m.job(ctx, a, nil); !strings.Contains(said, "goes on without this job") {
			t.Errorf("a job that is stopped says %q", said)
		}
		m.says(a, "another update is under way")
		m.powerOff()
		if read(m.program) != programOf("1.0", "works") {
			t.Error("the machine would boot the new version")
		}
		m.boot()
		if said := m.job(m.t.Context(), a, m.checkpoint); !strings.Contains(said, "when the machine restarted") {
			t.Errorf("after the reboot the job says %q", said)
		}
		m.at("1.0")
	})
}

func TestNothingIsChanged(t *testing.T) {
	works := programOf("1.1", "works")
	for why, c := range map[string]struct {
		program string
		before  func(*fakeMachine)
	}{
		"does not run on this machine": {programOf("1.1", "foreign"), func(*fakeMachine) {}},
		`its program says "v1.2"`:      {programOf("1.2", "works"), func(*fakeMachine) {}},
		"SHA-256 that was signed":      {works, func(m *fakeMachine) { m.damages = func(uint32) bool { return true } }},
		"could not be fetched":         {works, func(m *fakeMachine) { m.down = func(int64) bool { return true } }},
		"package manager locked":       {works, func(m *fakeMachine) { m.isLocked = func(string) bool { return true } }},
		"warren-update, where 0 MiB":   {works, func(m *fakeMachine) { m.host.freeSpace = func(string) int64 { return 0 } }},
		"systemd/system, where 0 MiB": {works, func(m *fakeMachine) {
			m.host.freeSpace = func(dir string) int64 { return map[bool]int64{false: 1 << 40}[strings.HasSuffix(dir, "system")] }
		}},
	} {
		play(t, formatDeb, func(m *fakeMachine) {
			a := m.release("1.1", c.program)
			c.before(m)
			if said := m.job(m.t.Context(), a, nil); !strings.Contains(said, "nothing was changed") || !strings.Contains(said, why) || m.starts != 1 {
				t.Errorf("after %d starts the job says %q, want %q", m.starts, said, why)
			}
			m.at("1.0")
		})
	}
}

func TestPackageManagerCatchesUp(t *testing.T) {
	play(t, formatDeb, func(m *fakeMachine) {
		a, free := m.release("1.1", programOf("1.1", "works")), time.Now().Add(time.Minute)
		m.refuses, m.isLocked = true, func(string) bool { return time.Now().Before(free) }
		m.says(a, "Waiting for the package manager, which another program is using.\nfailed: warren 1.1 runs, but the package manager has not recorded it")
		m.with(func() { m.refuses = false })
		m.says(a, "updated to 1.1")
		m.at("1.1")
		if m.starts != 2 {
			t.Errorf("the node was started %d times", m.starts)
		}
	})
}

func TestRefusals(t *testing.T) {
	for why, change := range map[string]func(*fakeMachine){
		"only on Linux and Windows": func(m *fakeMachine) { m.os = "darwin" },
		"not run as the systemd":    func(m *fakeMachine) { m.running = "exits" },
		"nothing could restart it":  func(m *fakeMachine) { must(t, os.Remove(m.path("/run/systemd/system"))) },
		"no arm64 deb package":      func(m *fakeMachine) { m.arch = "arm64" },
		"held back":                 func(m *fakeMachine) { m.held = true },
	} {
		play(t, formatDeb, func(m *fakeMachine) {
			a := m.release("1.1", programOf("1.1", "works"))
			if r := m.checkAdmission(m.t.Context(), a, nodePID); r != nil {
				t.Fatal(r)
			}
			change(m)
			if r := m.checkAdmission(m.t.Context(), a, nodePID); r == nil || !strings.Contains(r.Reason, why) {
				t.Errorf("%v, want %q", r, why)
			}
		})
	}
}

func TestDowngradeHasToBeSigned(t *testing.T) {
	play(t, "", func(m *fakeMachine) {
		a := m.release("0.9", programOf("0.9", "works"))
		m.says(a, "it runs warren 1.0, which is newer than 0.9")
		if m.checkAdmission(m.t.Context(), a, nodePID) == nil {
			t.Error("the node would accept it")
		}
		a.Options[DowngradeOption] = "true"
		m.says(a, "updated to 0.9")
		m.at("0.9")
	})
}

func TestNoGoingBackToAProgramThatCannotReadTheMesh(t *testing.T) {
	play(t, "", func(m *fakeMachine) {
		m.reach.RequiredFormat = 9
		a := m.release("0.9", programOf("0.9", "works"))
		a.Options[DowngradeOption] = "true"
		m.says(a, "nothing was changed: that version cannot read this mesh's policy")
		m.at("1.0")
		m.says(m.release("1.1", programOf("1.1", "works")), "updated to 1.1")
	})
}
