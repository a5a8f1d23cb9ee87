package main

import (
	"bytes"
	"context"
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/term"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/disk"
	"warren/node/client"
	"warren/node/fault"
)

// maxSavedRevisions bounds the revisions that are remembered for each text.
const maxSavedRevisions = 20

// savedText remembers which revisions of the policy, or of a file of settings, this user has saved with
// show. With that, apply can refuse an edited file that lacks somebody else's later change. The
// revision is not in the text itself, since show prints the signed bytes.
type savedText struct {
	*app
	// verb leads to the text on the command line, and what is its name in a sentence.
	verb, what string
	// cacheFile stores revisions. It is "" if the user has no cache folder.
	cacheFile string
	// revisions are those that were saved, or applied since, with the oldest first.
	revisions  []savedRevision
	technician string
}

type savedRevision struct {
	Revision uint64 `json:"revision"`
	// Files are the real paths of the files that last got this revision, where the system tells them.
	Files []string `json:"files"`
	// Lines are the result of hashLines.
	Lines []uint32 `json:"lines"`
}

// signedRevision is an entry of a text's history.
type signedRevision struct {
	revision uint64
	authors  []string
}

func (a *app) savedText(ctx context.Context, c *client.Local, verb, what string) (savedText, error) {
	who, err := c.Console.Whoami(ctx, &warrenv1.WhoamiRequest{})
	s := savedText{app: a, verb: verb, what: what, technician: who.GetTechnician()}
	if cache, err := os.UserCacheDir(); err == nil {
		s.cacheFile = filepath.Join(cache, "warren", "saved", who.GetNode()+" "+verb+".json")
		stored, _ := os.ReadFile(s.cacheFile) // without the file, nothing was saved
		_ = json.Unmarshal(stored, &s.revisions)
	}
	return s, err
}

// noteSaved remembers the revision that show prints, if it goes to a file.
func (a *app) noteSaved(ctx context.Context, c *client.Local, verb, what string, revision uint64, text []byte) error {
	if !a.printsToFile() {
		return nil
	}
	s, err := a.savedText(ctx, c, verb, what)
	if err == nil {
		s.remember(revision, "/proc/self/fd/1", text) // only Linux tells the path
	}
	return err
}

// printsToFile also counts pipes on Windows, through which PowerShell redirects.
func (a *app) printsToFile() bool {
	out, ok := a.out.(*os.File)
	if !ok {
		return false
	}
	info, err := out.Stat()
	return err == nil && info.Mode().IsRegular() || runtime.GOOS == "windows" && !term.IsTerminal(int(out.Fd()))
}

func (s savedText) remember(revision uint64, file string, text []byte) {
	path := realPath(file)
	latest := savedRevision{Revision: revision, Lines: hashLines(text)}
	var revisions []savedRevision
	for _, earlier := range s.revisions {
		earlier.Files = slices.DeleteFunc(earlier.Files, func(other string) bool { return other == path })
		if slices.Equal(earlier.Lines, latest.Lines) {
			latest.Files = earlier.Files
		} else {
			revisions = append(revisions, earlier)
		}
	}
	if path != "" {
		latest.Files = append(latest.Files, path)
	}
	revisions = append(revisions, latest)

	stored, _ := json.Marshal(revisions[max(0, len(revisions)-maxSavedRevisions):]) // it has only numbers and strings
	if s.cacheFile == "" || disk.Save(s.cacheFile, stored) != nil {
		s.say("note: your cache folder cannot be written. So that nobody's change is lost, apply this file with --if-revision %d.", revision)
	}
}

// realPath returns the absolute path of a file without links, or "" if it has none.
func realPath(file string) string {
	absolute, _ := filepath.Abs(file)
	resolved, _ := filepath.EvalSymlinks(absolute)
	return resolved
}

// hashLines returns the checksums of a text's lines, whatever their spaces and line ends are.
func hashLines(text []byte) (hashes []uint32) {
	for line := range bytes.Lines(text) {
		if words := bytes.Fields(line); len(words) > 0 {
			hashes = append(hashes, crc32.ChecksumIEEE(bytes.Join(words, nil)))
		}
	}
	return hashes
}

// countDifferences returns the number of lines that only one of two texts has.
func countDifferences(a, b []uint32) (count int) {
	surplus := map[uint32]int{}
	for _, line := range a {
		surplus[line]++
	}
	for _, line := range b {
		surplus[line]--
	}
	for _, n := range surplus {
		count += max(n, -n)
	}
	return count
}

// wasSaved reports whether the user has ever saved the text.
func (s savedText) wasSaved() bool { return len(s.revisions) > 0 }

// revisionOf returns the revision that a file comes from: the one that its text resembles most, and the
// older one in a tie. Revisions from before the one that was last saved to that very file do not count.
func (s savedText) revisionOf(file string, text []byte) uint64 {
	path := realPath(file)
	first := slices.IndexFunc(s.revisions, func(r savedRevision) bool { return slices.Contains(r.Files, path) })
	lines := hashLines(text)
	return slices.MinFunc(s.revisions[max(first, 0):], func(a, b savedRevision) int {
		return countDifferences(a.Lines, lines) - countDifferences(b.Lines, lines)
	}).Revision
}

// applied notes that a file, which the user may go on editing, is now in force.
func (s savedText) applied(revision uint64, file string, text []byte) {
	if s.wasSaved() {
		s.remember(revision, file, text)
	}
}

// refuseOvertaken fails if somebody else has signed a revision after the one that a file comes from. The
// text must have been saved.
func (s savedText) refuseOvertaken(file string, text []byte, history []signedRevision, inForce uint64) error {
	saved := s.revisionOf(file, text)
	var others []string
	for _, later := range history {
		if later.revision > saved && !slices.Contains(later.authors, s.technician) {
			others = append(others, later.authors...)
		}
	}
	if len(others) == 0 {
		return nil
	}
	slices.Sort(others)
	return fault.New(fault.Conflict, "%s changed the %s after you had saved revision %d, and your file would undo that", strings.Join(slices.Compact(others), " and "), s.what, saved).
		Try("%s %s show > FILE, and make your change there; if your file is meant to replace their change, add --if-revision %d", s.self(), s.verb, inForce)
}
