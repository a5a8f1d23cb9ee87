package main

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// savedText remembers which revision of the policy, or of a file of settings, this user has saved with
// show. With that, apply can refuse an edited file that lacks somebody else's later change. The
// revision is not in the text itself, since show prints the signed bytes.
type savedText struct {
	*app
	// verb leads to the text on the command line, and what is its name in a sentence.
	verb, what string
	// notes is a folder with an empty file for each saved revision, named after it. It is "" if the user
	// has no cache folder.
	notes      string
	technician string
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
		s.notes = filepath.Join(cache, "warren", "saved", who.GetNode()+" "+verb)
	}
	return s, err
}

// noteSaved remembers the revision that show prints, if it goes to a file.
func (a *app) noteSaved(ctx context.Context, c *client.Local, verb, what string, revision uint64) error {
	if !a.printsToFile() {
		return nil
	}
	s, err := a.savedText(ctx, c, verb, what)
	if err == nil {
		s.remember(revision)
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

// remember leaves an existing note alone, since its time is that of the revision's first copy.
func (s savedText) remember(revision uint64) {
	err := os.MkdirAll(s.notes, 0o700)
	note := filepath.Join(s.notes, strconv.FormatUint(revision, 10))
	if _, missing := os.Stat(note); err == nil && missing != nil {
		err = os.WriteFile(note, nil, 0o600)
	}
	if err != nil {
		s.say("note: your cache folder cannot be written. So that nobody's change is lost, apply this file with --if-revision %d.", revision)
	}
}

// revisionOf returns the revision that a file comes from: the last one that was saved before the file
// was changed, or else the first. It returns false if the user has never saved the text.
func (s savedText) revisionOf(file string) (uint64, bool) {
	changed := time.Now()
	if info, err := os.Stat(file); err == nil {
		changed = info.ModTime()
	}

	var all, before []uint64
	notes, _ := os.ReadDir(s.notes) // without the folder, nothing was saved
	for _, note := range notes {
		revision, _ := strconv.ParseUint(note.Name(), 10, 64)
		all = append(all, revision)
		if info, err := note.Info(); err == nil && !info.ModTime().After(changed) {
			before = append(before, revision)
		}
	}

	switch {
	case len(before) > 0:
		return slices.Max(before), true
	case len(all) > 0:
		return slices.Min(all), true
	}
	return 0, false
}

// applied makes the file that is now in force the one that the user goes on editing.
func (s savedText) applied(revision uint64) {
	if _, err := os.Stat(s.notes); err == nil {
		_ = os.RemoveAll(s.notes) // older notes that stay can only cause a refusal
		s.remember(revision)
	}
}

// refuseOvertaken fails if somebody else has signed a revision after the one that a file comes from.
func (s savedText) refuseOvertaken(file string, history []signedRevision, inForce uint64) error {
	saved, ok := s.revisionOf(file)
	if !ok {
		return nil
	}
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
		Try("%s %s show > FILE, and make your change there; or --if-revision %d to replace theirs", s.self(), s.verb, inForce)
}
