package savings

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/feature/register/book"
	"warren/feature/register/value"
	"warren/fleet/job"
	"warren/internal/safetext"
	"warren/internal/shellword"
)

const (
	// minRuns is how many runs by hand make a command a habit.
	minRuns = 3
	// maxJobs is how many of the newest jobs are searched.
	maxJobs = 2000
	// Finding the machines of a run takes one call to a controller. maxRunsPerHabit bounds the calls
	// for one command, and maxRunLookups the calls for all commands.
	maxRunsPerHabit = 50
	maxRunLookups   = 500

	// maxMachinesInCommand is the most machines that a suggested command line names.
	maxMachinesInCommand = 20
)

// habit is work that people have run by hand several times, as the same OS user.
type habit struct {
	// runs has the newest run first.
	runs []job.Header
	// summary is the machines' description of the work, which nobody has signed.
	summary string
	// automated says that a recurring job does the same work, so that runs from before that job do not count.
	automated bool
}

// findRepeatedCommands finds the commands that could be jobs.
func (v *survey) findRepeatedCommands(ctx context.Context) *group {
	g := &group{kind: "job", action: "automate", title: v.T("Commands that could be jobs", "Befehle, die Jobs sein könnten"), method: v.T(
		"The same work was run by hand at least %d times in the last %d days. What is typed into terminals is not recorded.",
		"Dieselbe Arbeit wurde in den letzten %[2]d Tagen mindestens %[1]d-mal von Hand ausgeführt. Eingaben in Terminals werden nicht aufgezeichnet.", minRuns, periodDays)}
	subject := v.T("commands that were run by hand", "von Hand ausgeführte Befehle")
	truncated := false
	askControllers(ctx, v, subject, jobv1connect.NewJobStoreServiceClient, func(ctx context.Context, c jobv1connect.JobStoreServiceClient) error {
		list, err := c.List(ctx, &jobv1.ListJobsRequest{Limit: maxJobs, Customer: v.scope.Customer, ExtendedSchedules: true, ManyDevices: true})
		if err != nil {
			return err
		}
		habits, coversPeriod := v.findHabits(list.GetJobs())
		truncated = !coversPeriod && len(list.GetJobs()) >= maxJobs
		// A habit has no summary if the caller may not read its work.
		readable := slices.DeleteFunc(slices.Clone(habits), func(h *habit) bool { return h.summary == "" })
		g.notJudged += len(habits) - len(readable)
		lookupsLeft := maxRunLookups
		for _, h := range readable {
			if lookupsLeft < minRuns {
				g.notJudged++
				continue
			}
			runs := h.runs[:min(len(h.runs), maxRunsPerHabit, lookupsLeft)]
			lookupsLeft -= len(runs)
			if err := v.suggestJob(ctx, c, g, h, runs); err != nil {
				return err
			}
		}
		return nil
	})
	if truncated {
		v.noteUnchecked(v.T("older commands", "ältere Befehle"), v.T("only the newest %d jobs are searched", "nur die neuesten %d Jobs werden durchsucht", maxJobs))
	}
	return g
}

// findHabits groups jobs by their work and user, and returns the habits, the most frequent first. jobs
// has the newest job first. coversPeriod reports whether some job is older than periodDays.
func (v *survey) findHabits(jobs []*jobv1.StoredJob) (habits []*habit, coversPeriod bool) {
	type workKey struct{ user, workHash string }
	byWork := map[workKey]*habit{}
	since := v.now.AddDate(0, 0, -periodDays).UnixMilli()
	log := v.host.Machine.Trust()
	mesh := log.Mesh()
	for _, stored := range jobs {
		header, err := job.OpenManifest(stored.GetSigned().GetManifest())
		if err != nil || !bytes.Equal(header.GetMesh(), mesh[:]) {
			continue
		}
		if _, known := log.Technician(header.GetAuthor()); !known {
			continue
		}
		if header.GetCreated() < since {
			coversPeriod = true
			continue
		}
		key := workKey{header.GetUser(), string(header.GetWorkHash())}
		h := byWork[key]
		if h == nil {
			h = &habit{}
			byWork[key] = h
			habits = append(habits, h)
		}
		recurs := header.GetTerms().GetSchedule().GetEvery() != "" && stored.GetProgress().GetState() != jobv1.JobState_JOB_STATE_CANCELLED
		switch {
		case !header.GetDirect() && recurs:
			h.automated = true
		case header.GetDirect() && !h.automated:
			h.runs = append(h.runs, header)
			h.summary = cmp.Or(h.summary, stored.GetProgress().GetSummary())
		}
	}
	habits = slices.DeleteFunc(habits, func(h *habit) bool { return len(h.runs) < minRuns })
	slices.SortStableFunc(habits, func(a, b *habit) int { return cmp.Compare(len(b.runs), len(a.runs)) })
	return habits, coversPeriod
}

// suggestJob looks up the given runs of a habit. If enough of them were on machines of the survey, it
// adds a finding to g.
func (v *survey) suggestJob(ctx context.Context, c jobv1connect.JobStoreServiceClient, g *group, h *habit, runs []job.Header) error {
	times := 0
	days := map[value.Date]bool{}
	machines := map[string]*machine{} // by name
	for _, run := range runs {
		answer, err := c.Get(ctx, &jobv1.GetJobRequest{Job: run.ID.String(), ManyDevices: true})
		if err != nil {
			return err
		}
		inSurvey := false
		for _, result := range answer.GetResults() {
			// The second test leaves out a virtual machine that was merged into its member.
			if m := v.byDevice[result.GetNode()]; m != nil && m.record.GetId() == result.GetNode() {
				inSurvey = true
				machines[m.name] = m
			}
		}
		if inSurvey {
			times++
			days[value.DateOf(time.UnixMilli(run.GetCreated()))] = true
		}
	}
	if times < minRuns {
		return nil
	}
	names := slices.SortedFunc(maps.Keys(machines), book.CompareText)
	f := &finding{name: h.summary, customer: machines[names[0]].customer, rank: float64(times), figures: map[string]float64{
		"runs": float64(times), "days": float64(len(days)), "machines": float64(len(names)),
	}}
	for _, name := range names {
		f.rows = append(f.rows, machines[name].rows...)
		if machines[name].customer != f.customer { // a finding about several customers has none
			f.customer = ""
		}
	}
	f.addEvidence(v.T("Run %d times on %s and %s, as %s.", "%d-mal an %s auf %s ausgeführt, als %s.", times, v.Count(len(days), "day", "Tag", "Tagen"), v.Machines(len(names), true), runs[0].GetUser()))
	if len(runs) < len(h.runs) {
		f.addEvidence(v.T("Earlier runs are not counted.", "Frühere Läufe sind nicht gezählt."))
	}
	if len(names) > maxMachinesInCommand {
		names = []string{"SELECTOR"}
	}
	every := "weekly"
	if 2*len(days) >= periodDays {
		every = "daily"
	}
	if work := workArguments(h.summary, runs[0].GetWorkHash()); work != nil {
		f.command = commandLine(slices.Concat([]string{"warren", "job", "create"}, names, []string{"--every", every, "--user", runs[0].GetUser()}, work))
	}
	if f.command == "" {
		f.addEvidence(v.T("The record does not have all of it, so give it to warren job create as you ran it.", "Die Aufzeichnung ist nicht vollständig; geben Sie den Befehl warren job create so, wie er ausgeführt wurde."))
	}
	g.add(f)
	return nil
}

// workArguments returns the last arguments of "warren job create" for the work that a summary describes.
// It returns nil unless that work has the hash that a technician has signed. A machine can report any
// summary, and even a true summary lacks scripts, variables and the end of a long command.
func workArguments(summary string, signedHash []byte) []string {
	isSigned := func(w *jobv1.Work) bool {
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(w)
		hash := sha256.Sum256(encoded)
		return err == nil && bytes.Equal(hash[:], signedHash)
	}
	words := splitSummary(summary)
	if isSigned(&jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: words}}}) {
		return append([]string{"--"}, words...)
	}
	if len(words) < 2 {
		return nil
	}
	// The summary of the action "service.restart" begins with "service restart".
	action := &jobv1.Action{Name: words[0] + "." + words[1], Args: words[2:]}
	if isSigned(&jobv1.Work{What: &jobv1.Work_Action{Action: action}}) {
		return append([]string{"--action", action.GetName(), "--"}, action.GetArgs()...)
	}
	return nil
}

// splitSummary returns the words of which job.Summary has made a summary.
func splitSummary(summary string) (words []string) {
	for summary != "" {
		word, rest := cutWord(summary)
		words = append(words, word)
		summary = strings.TrimPrefix(rest, " ")
	}
	return words
}

// cutWord splits the first word off a summary that is not empty. A word is quoted as in Go, or is a
// path with backslashes in single quotes, or ends at a space.
func cutWord(summary string) (word, rest string) {
	switch summary[0] {
	case '"':
		if quoted, err := strconv.QuotedPrefix(summary); err == nil {
			word, _ = strconv.Unquote(quoted) // QuotedPrefix has checked it
			return word, summary[len(quoted):]
		}
	case '\'':
		path, after, closed := strings.Cut(summary[1:], "'")
		if closed && strings.Contains(path, `\`) && !strings.Contains(path, `"`) {
			return path, after
		}
	}
	word, rest, _ = strings.Cut(summary, " ")
	return word, rest
}

// commandLine quotes words for this machine's shell. It returns "" if a word has a character that
// cannot be printed.
func commandLine(words []string) string {
	line := shellword.Quote(words...)
	if safetext.Printable(line, ' ') != line {
		return ""
	}
	return line
}
