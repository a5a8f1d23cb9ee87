// Package sample has tests that fail on purpose, for the test of scripts/gotest.sh.
package sample

import (
	"os"
	"path/filepath"
	"testing"
)

// TestMain fails outside any test after the first run of TestLeaksOnce.
func TestMain(m *testing.M) {
	code := m.Run()
	if leaked {
		code = 1
	}
	os.Exit(code)
}

var leaked bool

func TestLeaksOnce(t *testing.T) { leaked = firstRun(t) }

// firstRun reports whether the test runs for the first time with this folder of marks.
func firstRun(t *testing.T) bool {
	mark := filepath.Join(os.Getenv("SAMPLE_MARKS"), filepath.Base(t.Name()))
	return os.Mkdir(mark, 0o700) == nil
}

func failOnce(t *testing.T, message string) {
	if firstRun(t) {
		t.Error(message)
	}
}

func TestPasses(*testing.T) {}

func TestFailsOnce(t *testing.T) { failOnce(t, "by chance") }

func TestFailsAlways(t *testing.T) { t.Error("every time") }

func TestPanicsOnce(t *testing.T) {
	if firstRun(t) {
		panic("once")
	}
}

func TestExitsOnce(t *testing.T) {
	if firstRun(t) {
		os.Exit(1)
	}
}

func TestItsNodePanicsOnce(t *testing.T) { failOnce(t, "hq said:\npanic: nil map") }

func TestRacesOnce(t *testing.T) { failOnce(t, "WARNING: DATA RACE") }

// TestTighten has a name from the table of docs/dev/tests.md.
func TestTighten(t *testing.T) { failOnce(t, "a key can be read") }

func TestNothingAcknowledgedIsLost(t *testing.T) { failOnce(t, "a write was lost") }

func TestScripts(t *testing.T) {
	t.Run("revoke", func(t *testing.T) { failOnce(t, "a revoked machine got in") })
	t.Run("top", func(t *testing.T) { failOnce(t, "by chance") })
}
