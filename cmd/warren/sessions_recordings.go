package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/disk"
	"warren/internal/rpc"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

type recordingJSON struct {
	// ID is the session's ID.
	ID         string `json:"id"`
	Device     string `json:"device"`
	Technician string `json:"technician"`
	// Kind is `terminal`, `command` or `desktop`.
	Kind     string  `json:"kind"`
	Started  string  `json:"started"`
	Seconds  float64 `json:"seconds"`
	Complete bool    `json:"complete"`
	// State is one of [the states of a recording](recordings.md#finding-and-playing).
	State string `json:"state"`
	// Locked means that this machine has no key for the recording.
	Locked bool `json:"locked"`
	// Recording is the recording's own ID. `sessions export` takes this or `id`.
	Recording string `json:"recording"`
	Customer  string `json:"customer"`
	OSUser    string `json:"os_user"`
	Reason    string `json:"reason"`
	// Resumes is the ID of the terminal that the session has resumed, if any.
	Resumes string `json:"resumes"`
	// Watches names the owner of a terminal that was only watched.
	Watches string `json:"watches,omitempty"`
	// TakenFrom names the former owner of a terminal that was taken over.
	TakenFrom string `json:"taken_from,omitempty"`
	Bytes     int64  `json:"bytes"`
	// Matches is there with `--search`.
	Matches []matchJSON `json:"matches,omitempty"`
	// OmittedInput is the number of bytes that a command was sent as standard input, which is not recorded.
	OmittedInput uint64 `json:"omitted_input,omitempty"`
}

type matchJSON struct {
	Seconds float64 `json:"seconds"`
	Line    string  `json:"line"`
}

func recordingJSONOf(r *recordingv1.Recording) recordingJSON {
	out := recordingJSON{
		ID: r.GetSession(), Device: r.GetDevice(), Technician: r.GetTechnician(), Kind: r.GetKind(),
		Started: fine(millis(r.GetStarted())), Seconds: float64(r.GetMillis()) / 1000, Complete: r.GetState() == "complete",
		State: r.GetState(), Locked: r.GetLocked(), Recording: r.GetId(), Customer: r.GetCustomer(),
		OSUser: r.GetOsUser(), Reason: r.GetReason(), Resumes: r.GetResumes(), Bytes: r.GetBytes(),
		Watches: r.GetWatches(), TakenFrom: r.GetTakenFrom(), OmittedInput: r.GetOmittedInput(),
	}
	for _, m := range r.GetMatches() {
		out.Matches = append(out.Matches, matchJSON{Seconds: float64(m.GetMillis()) / 1000, Line: m.GetLine()})
	}
	return out
}

// whoIsRecorded names the technician, and the colleague whose work they were shown.
func whoIsRecorded(r *recordingv1.Recording) string {
	switch {
	case r.GetWatches() != "":
		return r.GetTechnician() + ", watching " + r.GetWatches()
	case r.GetTakenFrom() != "":
		return r.GetTechnician() + ", after " + r.GetTakenFrom()
	}
	return r.GetTechnician()
}

// recordingState is a recording's state in a word, with "locked" where this machine has no key.
func recordingState(r *recordingv1.Recording) string {
	if r.GetLocked() {
		return "locked"
	}
	return r.GetState()
}

// explainState says what a state other than "complete" means.
func explainState(state string) string {
	return map[string]string{
		"unfinished": "the session still runs, or its end is not in the audit log, which may not confirm the last ten minutes",
		"cut":        "the session went on without being recorded; warren audit says why, unless it is a command with over 1 MiB of output",
		"missing":    "no controller has all of it; the device sends the rest when it reaches one, if it still has it",
		"altered":    "no controller's copy is what the device has signed; check their disks, and who has had access to them",
		"expired":    "it was deleted, since it was older than the mesh keeps recordings",
		"no-room":    "it was deleted to make room for newer ones",
		"locked":     "it is older than your admin right; the machine of an earlier admin passes the key on when it is online",
	}[state]
}

// sayOmittedInput names the recordings that lack what their command was sent.
func (a *app) sayOmittedInput(list []*recordingv1.Recording) {
	var names []string
	for _, r := range list {
		if r.GetOmittedInput() > 0 {
			names = append(names, short(r.GetSession()))
		}
	}
	if len(names) > 0 {
		a.say("Standard input may hold commands, and is neither recorded nor searched. It is missing from %s: %s.",
			count(uint64(len(names)), "recording"), printable(fault.FirstNames(names)))
	}
}

// playTime is a time within a recording: 1:05, or 2:01:05.
func playTime(millis int64) string {
	seconds := millis / 1000
	if seconds < 3600 {
		return fmt.Sprintf("%d:%02d", seconds/60, seconds%60)
	}
	return fmt.Sprintf("%d:%02d:%02d", seconds/3600, seconds/60%60, seconds%60)
}

func newSessionsRecordings(a *app) *cobra.Command {
	req := &recordingv1.ListRecordingsRequest{}
	cmd := &cobra.Command{
		Use:   "recordings [SELECTOR]...",
		Short: "List or search recorded sessions",
		Long: `List the sessions that were recorded because a grant has "record", the newest
first. customer:CODE selects what was recorded for that customer, wherever the
machine is now. The console plays recordings.

--search decrypts the terminals and commands on this machine, and lists those that
showed the text, in any case, with the first five lines and their times.

Only admins can read recordings.`,
		Example:           "  warren sessions recordings\n  warren sessions recordings web-1 --search 'rm -rf'\n  warren sessions recordings customer:acme",
		ValidArgsFunction: a.completeSelector,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req.Selector = args
			all, err := a.listRecordings(ctx, c, req)
			if err != nil {
				return err
			}
			defer a.sayUnread(all)
			if !a.json && req.GetSearch() == "" && len(all.GetRecordings()) > 0 {
				defer a.sayRecordingsKept(all)
			}
			return a.printRecordings(all.GetRecordings(), req)
		}),
	}
	cmd.Flags().StringVar(&req.Search, "search", "", "list only the terminals and commands that showed this text")
	a.completeFlag(cmd, "search", oneOf())
	return cmd
}

// listRecordings joins all pages.
func (a *app) listRecordings(ctx context.Context, c *client.Local, req *recordingv1.ListRecordingsRequest) (*recordingv1.ListRecordingsResponse, error) {
	const progressEvery = 2 * time.Second
	all := &recordingv1.ListRecordingsResponse{}
	said := time.Now()
	for {
		page, err := c.Recordings.List(ctx, req)
		if err != nil {
			return nil, err
		}
		all.Recordings = append(all.Recordings, page.GetRecordings()...)
		all.Unsearched = append(all.Unsearched, page.GetUnsearched()...)
		all.Silent = append(all.Silent, page.GetSilent()...)
		all.KeptDays = page.GetKeptDays()
		req.Page = page.GetNext()
		if req.GetPage() == "" {
			return all, nil
		}
		if time.Since(said) >= progressEvery {
			a.say("Found %d so far, with %s still to read.", len(all.GetRecordings()), count(uint64(page.GetLeft()), "recording"))
			said = time.Now()
		}
	}
}

func (a *app) printRecordings(list []*recordingv1.Recording, req *recordingv1.ListRecordingsRequest) error {
	out := []recordingJSON{}
	var rows [][]string
	states := map[string]bool{}
	anyLacksInput := slices.ContainsFunc(list, func(r *recordingv1.Recording) bool { return r.GetOmittedInput() > 0 })
	for _, r := range list {
		out = append(out, recordingJSONOf(r))
		states[recordingState(r)] = true
		row := []string{short(r.GetSession()), clock(millis(r.GetStarted())), whoIsRecorded(r), r.GetDevice()}
		if req.GetSearch() == "" {
			row = append(row, r.GetKind(), playTime(r.GetMillis()), recordingState(r), r.GetReason())
			if anyLacksInput {
				row = append(row, onlyIf(r.GetOmittedInput() > 0, count(r.GetOmittedInput(), "byte")+" of standard input"))
			}
			rows = append(rows, row)
		}
		for _, m := range r.GetMatches() {
			rows = append(rows, append(slices.Clip(row), recordingState(r), playTime(m.GetMillis()), m.GetLine()))
		}
	}
	heading := []string{"ID", "STARTED", "WHO", "ON", "KIND", "LENGTH", "STATE", "REASON"}
	switch {
	case a.json:
		// JSON of sessions recordings.
		return a.printJSON(out)
	case len(rows) == 0 && req.GetSearch() != "":
		a.say("The text was not found. Desktops are not searched.")
		return nil
	case len(rows) == 0:
		a.say(`There are no recordings%s. A session is recorded where its grant has "record": true.`, onlyIf(len(req.GetSelector()) > 0, " of this selection"))
		return nil
	case req.GetSearch() != "":
		heading = []string{"ID", "STARTED", "WHO", "ON", "STATE", "AT", "LINE"}
	case anyLacksInput:
		heading = append(heading, "UNRECORDED INPUT")
	}
	err := a.table(heading, dashed(rows))
	for _, state := range slices.Sorted(maps.Keys(states)) {
		if why := explainState(state); why != "" {
			a.say("%s: %s.", state, why)
		}
	}
	return err
}

// sayRecordingsKept says so if recordings end before their audit records.
func (a *app) sayRecordingsKept(list *recordingv1.ListRecordingsResponse) {
	if days := list.GetKeptDays(); days > 0 {
		a.say("Recordings are deleted after %s. To change that: %s storage --help", count(uint64(days), "day"), a.self())
	}
}

// sayUnread names the recordings that could not be searched, and the controllers that did not answer.
func (a *app) sayUnread(all *recordingv1.ListRecordingsResponse) {
	byState := map[string][]string{}
	for _, r := range all.GetUnsearched() {
		if state := recordingState(r); state != "complete" {
			byState[state] = append(byState[state], short(r.GetSession()))
		}
	}
	for _, state := range slices.Sorted(maps.Keys(byState)) {
		a.say("Not searched in full (%s): %s.", state, printable(fault.FirstNames(byState[state])))
	}
	a.sayOmittedInput(slices.Concat(all.GetRecordings(), all.GetUnsearched()))
	if silent := slices.Compact(slices.Sorted(slices.Values(all.GetSilent()))); len(silent) > 0 {
		a.say("These controllers did not answer, and may have more: %s.", printable(strings.Join(silent, ", ")))
	}
}

func newSessionsExport(a *app) *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use:   "export ID --out FILE",
		Short: "Save a recording as a file that plays without warren",
		Long: `Save the recording of a terminal or a command as asciicast v2, which asciinema
plays, or that of a desktop as an HTML page, which a browser plays. The beginning
of the ID is enough. Every part is checked, and no file is written of a recording
that was altered.

The file is not encrypted, and only you can read it.`,
		Example: "  warren sessions export 1a2b3c4d --out session.cast\n  warren sessions export 1a2b3c4d --out - | asciinema play -",
		Args:    exactArgs("ID"),
		ValidArgsFunction: a.completing(func(ctx context.Context, c *client.Local) (ids []string) {
			page, _ := c.Recordings.List(ctx, &recordingv1.ListRecordingsRequest{})
			for _, r := range page.GetRecordings() {
				ids = append(ids, printable(short(r.GetSession()))+"\t"+printable(r.GetTechnician()+" on "+r.GetDevice()))
			}
			return ids
		}),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			return a.exportRecording(ctx, c, args[0], path)
		}),
	}
	cmd.Flags().StringVar(&path, "out", "", "the file to write, or - for standard output")
	_ = cmd.MarkFlagFilename("out", "cast", "html") // the flag is there
	return cmd
}

func (a *app) exportRecording(ctx context.Context, c *client.Local, word, path string) error {
	if path == "" {
		return fault.New(fault.Invalid, "--out is missing").Try("warren sessions export %s --out session.cast", shellword.Quote(word))
	}
	r, err := c.Recordings.Get(ctx, &recordingv1.GetRecordingRequest{Id: word})
	if err != nil {
		return err
	}
	if err := a.writeCast(ctx, c, r.GetId(), path); err != nil {
		return err
	}
	if why := explainState(r.GetState()); why != "" {
		a.say("The recording is not complete: %s.", why)
	}
	a.sayOmittedInput([]*recordingv1.Recording{r})
	if r.GetKind() == "desktop" && !strings.HasSuffix(path, ".html") {
		a.say("A desktop is saved as a web page. A browser plays it if its name ends with .html.")
	}

	switch {
	case path == "-":
	case a.json:
		// JSON of sessions export: With `--out -` it prints the recording instead.
		return a.printJSON(recordingJSONOf(r))
	default:
		a.say("Saved %s of %s on %s as %s.", playTime(r.GetMillis()), printable(r.GetTechnician()), printable(r.GetDevice()), path)
	}
	return nil
}

// writeCast replaces a regular file only once all has arrived.
func (a *app) writeCast(ctx context.Context, c *client.Local, id, path string) error {
	var failure error // of the node, not of the file
	receive := func(w io.Writer) error {
		stream, err := rpc.Open(c.Recordings.Export(ctx, &recordingv1.GetRecordingRequest{Id: id}))
		if err != nil {
			failure = err
			return err
		}
		defer stream.Close()
		for stream.Receive() {
			if _, err := w.Write(stream.Msg().GetText()); err != nil {
				return err
			}
		}
		failure = stream.Err()
		return failure
	}
	if path == "-" {
		return receive(a.out)
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return fault.New(fault.Invalid, "%s is not a regular file", path).Try("the name of a file, or --out - for standard output")
	}
	err := disk.ReplaceFunc(path, 0o600, disk.NoSync, func(f *os.File) error { return receive(f) })
	if err != nil && failure == nil {
		return fault.New(fault.Invalid, "%s cannot be written: %w", path, err).Try("another folder")
	}
	return failure
}
