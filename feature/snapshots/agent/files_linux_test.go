package agent

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

func TestEveryPathHasToYieldAFile(t *testing.T) {
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`mkdir -p real/sub folders/a/b logs links; for f in real/a.txt real/audit.log real/other.log logs/x.log; do echo x >$f; done
ln -s real alias; ln -s ../real/a.txt links/live`)

	lacks := w.backUp(&snapshotv1.Plan{Paths: w.paths("alias", "folders", "logs", "links"), Excludes: []string{"*.log", "!audit.log"}})
	if !regexp.MustCompile(`^folders has no file[^;]*; logs has no file[^;]*; links has no file[^;]*$`).MatchString(lacks) {
		t.Errorf("the backup lacks: %s", lacks)
	}
	if samples := w.last.run.GetSnapshots()[0].GetSamples(); len(samples) != 2 {
		t.Errorf("the samples are %v", samples)
	}
	w.sh(`RESTIC_PASSWORD=secret ` + w.repo.Program + ` --no-cache restore latest --path $PWD/alias --target out
cd out$PWD; test "$(ls alias | xargs)" = "a.txt audit.log sub"; test -L links/live`)
}

func TestADiskIsMissedUntilItIsBack(t *testing.T) {
	waittest.Long(t)
	if !netnstest.Enter(t) {
		return
	}
	w := newWorkbench(t)
	w.sh(`mkdir -p "real/the books" real/scratch disk; echo x >real/a; echo x >disk/b; ln -s real srv`)
	const missed = "real/the books is no longer mounted"
	for _, step := range []struct{ change, exclude, lacks string }{
		{change: `mount --bind disk "real/the books"; mount -t tmpfs none real/scratch`},
		{change: `umount real/scratch`},
		{change: `umount "real/the books"`, lacks: missed},
		{change: `echo stray >"real/the books/c"`, lacks: missed},
		{exclude: "srv/the*"},
		{change: `rm -r "real/the books"`, lacks: missed},
		{change: `mkdir "real/the books"; mount --bind disk "real/the books"`},
	} {
		w.sh(step.change)
		lacks := w.backUp(&snapshotv1.Plan{Paths: w.paths("srv"), Excludes: strings.Fields(step.exclude)})
		if lacks, _, _ = strings.Cut(lacks, " ("); lacks != step.lacks {
			t.Errorf("after %+v the backup lacks %q", step, lacks)
		}
	}
	w.sh(`umount "real/the books"`)
}

func TestPatternsMeanWhatTheyMeanToRestic(t *testing.T) {
	t.Parallel()
	w := newWorkbench(t)
	random := faulttest.Rand(t)
	parts := []string{"a", "b", "ab", "*", "?", "a*", "[ab]", "**"}
	w.sh(`for d in a b ab; do for e in a b ab; do mkdir -p one/$d/$e; touch one/$d/$e/a one/$d/$e/ab; done; done
mkdir data; for n in $(seq 0 39); do cp -r one data/case$n; done`)
	var patterns []string
	for n := range 120 {
		pattern := fmt.Sprint([]string{"", "", "!"}[random.IntN(3)], []string{"", w.dir + "/data/"}[random.IntN(2)], "case", n%40)
		for range 1 + random.IntN(3) {
			pattern += "/" + parts[random.IntN(len(parts)-strings.Count(pattern, "**"))]
		}
		patterns = append(patterns, pattern)
	}
	w.backUp(&snapshotv1.Plan{Paths: w.paths("data"), Excludes: patterns})
	w.restore(&snapshotv1.Permit{Dir: w.dir + "/out"})

	saved := readTree(t, w.dir+"/out")
	for path := range readTree(t, w.dir+"/data") {
		_, folderIsSaved := saved[w.dir+"/out"+filepath.Dir(path)]
		if _, isSaved := saved[w.dir+"/out"+path]; folderIsSaved && isSaved == restic.IsExcluded(path, patterns) {
			t.Fatalf("restic has saved %s: %t; the patterns are %q", path, isSaved, patterns)
		}
	}
}
