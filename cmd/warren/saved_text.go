package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/disk"
	"warren/node/client"
	"warren/node/fault"
)

// maxSavedRevisions bounds the revisions that are remembered for each text.
const maxSavedRevisions = 20

// savedText remembers which revisions of the policy, or of a file of settings, this user has got from
// show or given to apply. With that, apply can refuse an edited file that lacks somebody else's later
// change. The revision is not in the text itself, since show prints the signed bytes.
type savedText struct {
	*app
	// verb leads to the text on the command line, and what is its name in a sentence.
	verb, what string
	// cacheFile stores revisions. It is "" if the user has no cache folder.
	cacheFile string
	// revisions are those that were shown or applied, with the oldest first.
	revisions []savedRevision
	who       *warrenv1.WhoamiResponse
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
	s := savedText{app: a, verb: verb, what: what, who: who}
	if cache, err := os.UserCacheDir(); err == nil {
		s.cacheFile = filepath.Join(cache, "warren", "saved", who.GetNode()+" "+verb+".json")
		stored, _ := os.ReadFile(s.cacheFile) // without the file, nothing was saved
		_ = json.Unmarshal(stored, &s.revisions)
	}
	return s, err
}

// noteShown remembers the revision that show prints.
func (a *app) noteShown(ctx context.Context, c *client.Local, verb, what string, revision uint64, text []byte) error {
	s, err := a.savedText(ctx, c, verb, what)
	if err != nil {
		return err
	}
	if !a.printsToFile() {
		s.remember(revision, "", text)
	} else if !s.remember(revision, realPath("/proc/self/fd/1"), text) { // only Linux tells the path
		s.say("note: your cache folder cannot be written. So that nobody's change is lost, apply this file with --if-revision %d.", revision)
	}
	return nil
}

func (a *app) printsToFile() bool {
	out, ok := a.out.(*os.File)
	if !ok {
		return false
	}
	info, err := out.Stat()
	return err == nil && info.Mode().IsRegular()
}

// remember reports whether it could store the revision. path is "" if the text's file is not known.
func (s savedText) remember(revision uint64, path string, text []byte) bool {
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
	return s.cacheFile != "" && disk.Save(s.cacheFile, stored) == nil
}

// realPath returns the absolute path of a file without links, or "" if it has none.
func realPath(file string) string {
	absolute, _ := filepath.Abs(file)
	resolved, _ := filepath.EvalSymlinks(absolute)
	return resolved
}

// hashLines returns the checksums of a text's lines, whatever their spaces and line ends are. A closing
// brace also ends a line, since programs write JSON without line breaks.
func hashLines(text []byte) (hashes []uint32) {
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '}' }) {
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

// savedTo returns the index of the revision that a file was saved with, or -1.
func (s savedText) savedTo(file string) int {
	path := realPath(file)
	return slices.IndexFunc(s.revisions, func(r savedRevision) bool { return slices.Contains(r.Files, path) })
}

// revisionOf returns the remembered revision that a file comes from: the one that was saved to that very
// file, or else the one that its text resembles most, and the older one in a tie.
func (s savedText) revisionOf(file string, text []byte) uint64 {
	if i := s.savedTo(file); i >= 0 {
		return s.revisions[i].Revision
	}
	lines := hashLines(text)
	return slices.MinFunc(s.revisions, func(a, b savedRevision) int {
		return countDifferences(a.Lines, lines) - countDifferences(b.Lines, lines)
	}).Revision
}

// applied notes that a file, which the user may go on editing, is now in force. Its path counts only if
// show has written there, since a pipe would replace the file unnoticed.
func (s savedText) applied(revision uint64, file string, text []byte) {
	var path string
	if s.savedTo(file) >= 0 {
		path = realPath(file)
	}
	s.remember(revision, path, text) // if this fails, the history still has the user's revision
}

// refuseOvertaken fails if somebody else has signed a revision after the one that a file comes from. If
// none is remembered, that is the last one that the user signed. A user who signed none either replaces
// the others' text as a whole, which takes --yes.
func (s savedText) refuseOvertaken(file string, text []byte, history []signedRevision, inForce uint64) error {
	var base uint64
	for _, signed := range history {
		if slices.Contains(signed.authors, s.who.GetTechnician()) {
			base = max(base, signed.revision)
		}
	}
	if len(s.revisions) > 0 {
		base = s.revisionOf(file, text)
	} else if base == 0 && s.yes {
		return nil
	}
	if base == 0 && inForce == 0 { // whatever others have signed meanwhile was reset
		return nil
	}

	var others []string
	for _, later := range history {
		if later.revision > base && !slices.Contains(later.authors, s.who.GetTechnician()) {
			others = append(others, later.authors...)
		}
	}
	if len(others) == 0 {
		return nil
	}

	slices.Sort(others)
	var since string
	if base > 0 {
		since = fmt.Sprintf(" after revision %d", base)
	}
	return fault.New(fault.Conflict, "%s changed the %s%s, and your file would undo that", strings.Join(slices.Compact(others), " and "), s.what, since).
		Try("%s %s show > FILE, and make your change there; if your file is meant to replace their change, add --if-revision %d", s.self(), s.verb, inForce)
}
