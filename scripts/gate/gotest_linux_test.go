package gate

import (
	"path/filepath"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// runSample runs those tests of testdata/sample that match pattern, as the gate would.
func runSample(t *testing.T, pattern string) outcome {
	t.Helper()
	needtest.Programs(t, inRepository(t, ".bin/gotestsum"))
	inRepository(t, "scripts/guarantees.txt")
	cmd := script(t, "gotest.sh", ".", "-count", "1", "-run", pattern)
	cmd.Dir = filepath.Join("testdata", "sample")
	cmd.Env = append(cmd.Environ(), "SAMPLE_MARKS="+t.TempDir())
	return run(t, cmd)
}

func TestATestThatFailsOnceIsPrintedAsFlaky(t *testing.T) {
	got := runSample(t, "TestPasses|TestFailsOnce")
	got.passed()
	got.says("FLAKY sample.TestFailsOnce\n")
	got.lacks("FLAKY sample.TestPasses")
}

func TestATestThatAlwaysFailsFailsTheRun(t *testing.T) {
	got := runSample(t, "TestFailsAlways|TestFailsOnce")
	got.failed()
	got.says("FAIL: . TestFailsAlways (re-run 1)")
	got.lacks("FLAKY sample.TestFailsAlways")
	got.says("FLAKY sample.TestFailsOnce\n")
}

func TestASecondRunDoesNotExcuseEverything(t *testing.T) {
	waittest.Long(t)
	for test, reason := range map[string]string{
		"TestPanicsOnce":                "suspected panic",
		"TestItsNodePanicsOnce":         "a test met a crash or a data race",
		"TestLeaksOnce":                 "failed outside its tests",
		"TestExitsOnce":                 "ended early",
		"TestRacesOnce":                 "a test met a crash or a data race",
		"TestTighten":                   "sample.TestTighten guards a guarantee",
		"TestNothingAcknowledgedIsLost": "sample.TestNothingAcknowledgedIsLost guards a guarantee",
		"TestScripts/revoke":            "sample.TestScripts/revoke guards a guarantee",
	} {
		t.Run(test, func(t *testing.T) {
			got := runSample(t, test)
			got.failed()
			got.says(reason)
		})
	}
}

func TestAnOrdinaryScriptMayFailOnce(t *testing.T) {
	waittest.Long(t)
	got := runSample(t, "TestScripts/top")
	got.passed()
	got.says("FLAKY sample.TestScripts/top\n")
}

func TestAPatternThatSelectsNoTestFailsTheRun(t *testing.T) {
	for pattern, name := range map[string]string{"^(TestPasses|TestRenamed)$": "TestRenamed", "TestScripts/^renamed$": "renamed"} {
		got := runSample(t, pattern)
		got.failed()
		got.says("FAIL: " + name + " in the pattern of -run selects no test")
	}
}
