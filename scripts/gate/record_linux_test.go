package gate

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"warren/internal/testing/needtest"
)

// newClone returns a git repository, and a function that runs stages in it with a record.
func newClone(t *testing.T) (dir string, runStages func(args ...string) outcome) {
	t.Helper()
	needtest.Programs(t, "git")
	dir = t.TempDir()
	create := exec.CommandContext(t.Context(), "sh", "-ec", "git init -q; echo /bin >.gitignore; git add .")
	create.Dir = dir
	run(t, create).passed()

	return dir, func(args ...string) outcome {
		cmd := script(t, "stages.sh", append([]string{"-r", "bin/record"}, args...)...)
		cmd.Dir = dir
		return run(t, cmd)
	}
}

func TestAnInterruptedRunContinuesAtTheUnfinishedStage(t *testing.T) {
	dir, runStages := newClone(t)
	stages := []string{"echo first", "echo second; ! mkdir bin/once || kill $PPID", "echo third"}

	got := runStages(stages...)
	got.failed()
	got.says("\nfirst\n")
	got.lacks("\nthird\n")

	got = runStages(stages...)
	got.passed()
	got.says("echo first has passed on this tree")
	got.lacks("\nfirst\n")
	got.says("\nsecond\n")
	got.says("\nthird\n")

	runStages("-f", "echo first").says("\nfirst\n")

	must(t, os.WriteFile(filepath.Join(dir, "uncommitted.go"), nil, 0o600))
	got = runStages("-l", "echo third", "echo first")
	got.says("\nfirst\n")
	got.says("\nnot run ")
	got.says("echo third (passed on another tree")
}

func TestAStageRunsAgainUnlessItsLastRunPassedOnThisTree(t *testing.T) {
	_, runStages := newClone(t)

	const passesOnce = "mkdir bin/once"
	runStages(passesOnce).passed()
	runStages("-f", passesOnce).failed()
	runStages(passesOnce).failed()
	runStages("-l", passesOnce, "true").says("\nFAILED ")

	const changesTheTree = "echo ran; touch new.go"
	runStages(changesTheTree).says("\nnot run ")
	runStages(changesTheTree).says("\nran\n")
}
