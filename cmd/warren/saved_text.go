package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/disk"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// maxSavedRevisions bounds the revisions that are remembered for each text.
	maxSavedRevisions = 20
	// fileTimeLag is how far the time of a file that was just written can be behind the clock.
	fileTimeLag = 16 * time.Millisecond
)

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
	// Since is when the user first had its text. A file that was last written before cannot come from it.
	Since time.Time `json:"since"`
	// Files are the real paths of the files that last got this revision, where the system tells them.
	Files []string `json:"files"`
	// AppliedFrom is the real path of the file that the user put in force as this revision.
	AppliedFrom string `json:"applied_from"`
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

// noteShown remembers the revision that show prints to a file or a pipe.
func (a *app) noteShown(ctx context.Context, c *client.Local, verb, what string, revision uint64, text []byte) error {
	if isTerminal(a.out) {
		return nil
	}
	shown := savedRevision{Revision: revision, Since: time.Now().Add(-fileTimeLag), Lines: hashLines(text)}
	s, err := a.savedText(ctx, c, verb, what)
	if err != nil {
		return err
	}
	if !a.printsToFile() {
		s.remember(shown, "")
	} else if !s.remember(shown, realPath("/proc/self/fd/1")) { // only Linux tells the path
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
func (s savedText) remember(latest savedRevision, path string) bool {
	var revisions []savedRevision
	for _, earlier := range s.revisions {
		earlier.Files = slices.DeleteFunc(earlier.Files, func(other string) bool { return other == path })
		if earlier.Revision == latest.Revision && slices.Equal(earlier.Lines, latest.Lines) {
			latest.Files = earlier.Files
			latest.Since = earlier.Since
			latest.AppliedFrom = cmp.Or(latest.AppliedFrom, earlier.AppliedFrom)
		} else if earlier.Revision < latest.Revision || latest.Revision == 0 { // a restore has discarded the others
			revisions = append(revisions, earlier)
		}
	}
	if path != "" {
		latest.Files = append(latest.Files, path)
	}
	revisions = append(revisions, latest)

	stored, _ := json.Marshal(revisions[max(0, len(revisions)-maxSavedRevisions):]) // it has only numbers, strings and times
	return s.cacheFile != "" && disk.Save(s.cacheFile, stored) == nil
}

// realPath returns the absolute path of a file without links, or "" if it has none.
func realPath(file string) string {
	absolute, _ := filepath.Abs(file)
	resolved, _ := filepath.EvalSymlinks(absolute)
	return resolved
}

// hashLines returns the checksums of a text's lines, whatever their spaces and line ends are. A closing
// brace also ends a line, since programs write JSON without line breaks. Mere punctuation is left out.
func hashLines(text []byte) (hashes []uint32) {
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '}' }) {
		if content := bytes.Trim(bytes.Join(bytes.Fields(line), nil), "{[],"); len(content) > 0 {
			hashes = append(hashes, crc32.ChecksumIEEE(content))
		}
	}
	return hashes
}

// textChange is the step from one text to another, as results of hashLines.
type textChange struct{ from, to []uint32 }

// counts returns by how much the number of each run of n lines rises. n is 1 or 2.
func (c textChange) counts(n int) map[[2]uint32]int {
	counts := map[[2]uint32]int{}
	for step, lines := range map[int][]uint32{-1: c.from, 1: c.to} {
		for i := range len(lines) - n + 1 {
			counts[[2]uint32{lines[i], lines[i+n-1]}] += step
		}
	}
	maps.DeleteFunc(counts, func(_ [2]uint32, count int) bool { return count == 0 })
	return counts
}

// undoes reports whether c takes back any part of an earlier change. A change that only moves lines shows
// in pairs of neighbours.
func (c textChange) undoes(earlier textChange) bool {
	n := 1
	if len(earlier.counts(n)) == 0 {
		n = 2
	}
	own := c.counts(n)
	for lines, count := range earlier.counts(n) {
		if count*own[lines] < 0 {
			return true
		}
	}
	return false
}

// writtenAt returns when a file was last written. A pipe is written now.
func (a *app) writtenAt(file string) time.Time {
	info, err := os.Stat(file)
	if file == "-" {
		info, err = a.in.Stat()
	}
	if err == nil && info.Mode().IsRegular() {
		return info.ModTime()
	}
	return time.Now()
}

// savedTo returns the index of the revision that a file was saved with, or -1.
func (s savedText) savedTo(file string) int {
	path := realPath(file)
	return slices.IndexFunc(s.revisions, func(r savedRevision) bool { return slices.Contains(r.Files, path) })
}

// applied notes that a file, which the user may go on editing, is now in force. Its path counts only if
// show has written there, since a pipe would replace the file unnoticed.
func (s savedText) applied(revision uint64, file string, text []byte) {
	var path string
	if s.savedTo(file) >= 0 {
		path = realPath(file)
	}
	latest := savedRevision{Revision: revision, Since: s.writtenAt(file), AppliedFrom: realPath(file), Lines: hashLines(text)}
	s.remember(latest, path) // if this fails, the next apply is refused and says what to do
}

// sortOut returns those of some signed revisions that a file lacks, and those of which that cannot be
// told. A file has all up to the revision that show wrote there, or that it was applied as. Unless show
// wrote it, it also has a later one if it was written after the user had that, and takes back none of its
// lines. To know those lines, the user must have had an earlier text that differs visibly.
func (s savedText) sortOut(file string, text []byte, revisions []signedRevision) (lacking, uncertain []signedRevision) {
	if i := s.savedTo(file); i >= 0 {
		return s.revisions[i].laterOf(revisions), nil
	}
	for _, saved := range s.revisions {
		if saved.AppliedFrom != "" && saved.AppliedFrom == realPath(file) {
			revisions = saved.laterOf(revisions)
		}
	}
	if len(s.revisions) == 0 {
		return revisions, nil
	}

	written := s.writtenAt(file)
	edit := textChange{s.revisions[len(s.revisions)-1].Lines, hashLines(text)}
	isUndone := make([]bool, len(s.revisions))
	for i := 1; i < len(s.revisions); i++ {
		isUndone[i] = edit.undoes(textChange{s.revisions[i-1].Lines, s.revisions[i].Lines})
	}
	for _, signed := range revisions {
		i := slices.IndexFunc(s.revisions, func(r savedRevision) bool { return r.Revision >= signed.revision && !r.Since.After(written) })
		switch {
		case i < 0 || isUndone[i]:
			lacking = append(lacking, signed)
		case i == 0 || slices.Equal(s.revisions[i-1].Lines, s.revisions[i].Lines):
			uncertain = append(uncertain, signed)
		}
	}
	return lacking, uncertain
}

func (r savedRevision) laterOf(revisions []signedRevision) []signedRevision {
	return slices.DeleteFunc(revisions, func(signed signedRevision) bool { return signed.revision <= r.Revision })
}

// refuseOvertaken fails if a file lacks a revision that somebody else has signed. If that is uncertain, it
// asks where it can.
func (s savedText) refuseOvertaken(file string, text []byte, history []signedRevision, inForce uint64) error {
	var newest uint64
	var byOthers []signedRevision
	for _, signed := range history {
		newest = max(newest, signed.revision)
		if !slices.Contains(signed.authors, s.who.GetTechnician()) {
			byOthers = append(byOthers, signed)
		}
	}

	// A restore can discard revisions, and the defaults have no number of their own after a reset.
	s.revisions = slices.DeleteFunc(slices.Clone(s.revisions), func(r savedRevision) bool { return r.Revision > max(newest, inForce) })
	for i := range s.revisions {
		if inForce == 0 && s.revisions[i].Revision == 0 {
			s.revisions[i].Revision = newest
		}
	}

	lacking, uncertain := s.sortOut(file, text, byOthers)
	if len(lacking) > 0 {
		return fault.New(fault.Conflict, "%s changed the %s, and your file may undo that", authorsOf(lacking), s.what).
			Try("%s %s show > FILE, and make your change there; if you did so, or mean to replace their change, add --if-revision %d", s.self(), s.verb, inForce)
	}
	if len(uncertain) == 0 || !s.interactive() {
		return nil
	}
	return s.confirm(fmt.Sprintf("%s changed the %s. Did you make %s from what show printed since then?", authorsOf(uncertain), s.what, file))
}

func authorsOf(revisions []signedRevision) string {
	var authors []string
	for _, r := range revisions {
		authors = append(authors, r.authors...)
	}
	slices.Sort(authors)
	return strings.Join(slices.Compact(authors), " and ")
}
