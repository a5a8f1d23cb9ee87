package node

import "testing"

func TestAControllerWarnsOfTooFewOpenFiles(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		limit              uint64
		machines, problems int
	}{{1024, 100, 0}, {4096, 3000, 1}, {524288, 10_000, 0}, {0, 10_000, 0}} {
		if got := fileLimitProblems(c.limit, c.machines); len(got) != c.problems {
			t.Errorf("%d files for %d machines: %v", c.limit, c.machines, got)
		}
	}
}
