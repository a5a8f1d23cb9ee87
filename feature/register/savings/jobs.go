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
	// minRuns is the number of manual runs from which a command counts as repeated.
	minRuns = 3
	// maxJobs is how many of the newest jobs are searched.
	maxJobs = 2000
	// Looking up the machines of one run takes a call to a controller. maxLookupsPerCommand limits
	// those calls for one command, and maxLookups limits them for all commands together.
	maxLookupsPerCommand = 50
	maxLookups           = 500

	// maxMachinesInCommand limits the number of machines that a suggested command line names.
	maxMachinesInCommand = 20
)

// repeatedCommand is a command or other work that people have run by hand several times, as the
// same OS user.
type repeatedCommand struct {
	// runs lists the manual runs, the newest first.
	runs []job.Header
	// summary describes the work. The machines have reported it, and nobody has signed it.
	summary string
	// automated is true once a recurring job with the same work has been found. Manual runs that
	// are older than that job do not count.
	automated bool
}

// findRepeatedCommands finds the commands that people run by hand so often that they could be
// recurring jobs.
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

		commands, coversPeriod := v.groupRuns(list.GetJobs())
		truncated = !coversPeriod && len(list.GetJobs()) >= maxJobs
		// A command has no summary if the caller may not read its work.
		readable := slices.DeleteFunc(slices.Clone(commands), func(cmd *repeatedCommand) bool { return cmd.summary == "" })
		g.notJudged += len(commands) - len(readable)

		lookupsLeft := maxLookups
		for _, cmd := range readable {
			// With so few lookups left, the command could not be shown to be repeated.
			if lookupsLeft < minRuns {
				g.notJudged++
				continue
			}
			runs := cmd.runs[:min(len(cmd.runs), maxLookupsPerCommand, lookupsLeft)]
			lookupsLeft -= len(runs)
			if err := v.suggestJob(ctx, c, g, cmd, runs); err != nil {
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

// groupRuns groups the jobs of the last periodDays by their work and OS user. It returns the
// commands that were run by hand at least minRuns times, the most frequent first. jobs must have
// the newest job first. coversPeriod reports whether jobs reaches back further than periodDays.
func (v *survey) groupRuns(jobs []*jobv1.StoredJob) (commands []*repeatedCommand, coversPeriod bool) {
	type workKey struct{ user, workHash string }
	byWork := map[workKey]*repeatedCommand{}
	since := v.now.AddDate(0, 0, -periodDays).UnixMilli()
	log := v.host.Machine.Trust()
	mesh := log.Mesh()

	for _, stored := range jobs {
		// Skip a job that does not verify, belongs to another mesh, or has an unknown author.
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
		cmd := byWork[key]
		if cmd == nil {
			cmd = &repeatedCommand{}
			byWork[key] = cmd
			commands = append(commands, cmd)
		}

		// A direct job is one that somebody has run by hand.
		recurs := header.GetTerms().GetSchedule().GetEvery() != "" && stored.GetProgress().GetState() != jobv1.JobState_JOB_STATE_CANCELLED
		switch {
		case !header.GetDirect() && recurs:
			cmd.automated = true
		case header.GetDirect() && !cmd.automated:
			cmd.runs = append(cmd.runs, header)
			cmd.summary = cmp.Or(cmd.summary, stored.GetProgress().GetSummary())
		}
	}

	commands = slices.DeleteFunc(commands, func(cmd *repeatedCommand) bool { return len(cmd.runs) < minRuns })
	slices.SortStableFunc(commands, func(a, b *repeatedCommand) int { return cmp.Compare(len(b.runs), len(a.runs)) })
	return commands, coversPeriod
}

// suggestJob looks up on which machines the given runs of cmd took place. If at least minRuns of
// them involved machines of the survey, it adds a finding to g that suggests a recurring job.
func (v *survey) suggestJob(ctx context.Context, c jobv1connect.JobStoreServiceClient, g *group, cmd *repeatedCommand, runs []job.Header) error {
	runCount := 0
	days := map[value.Date]bool{}
	machines := map[string]*machine{} // by name
	for _, run := range runs {
		answer, err := c.Get(ctx, &jobv1.GetJobRequest{Job: run.ID.String(), ManyDevices: true})
		if err != nil {
			return err
		}

		inSurvey := false
		for _, result := range answer.GetResults() {
			// v.byDevice also maps a virtual machine's ID to the member inside it. Comparing the
			// IDs excludes that case.
			if m := v.byDevice[result.GetNode()]; m != nil && m.record.GetId() == result.GetNode() {
				inSurvey = true
				machines[m.name] = m
			}
		}
		if inSurvey {
			runCount++
			days[value.DateOf(time.UnixMilli(run.GetCreated()))] = true
		}
	}
	if runCount < minRuns {
		return nil
	}

	names := slices.SortedFunc(maps.Keys(machines), book.CompareText)
	f := &finding{name: cmd.summary, customer: machines[names[0]].customer, rank: float64(runCount), figures: map[string]float64{
		"runs": float64(runCount), "days": float64(len(days)), "machines": float64(len(names)),
	}}
	for _, name := range names {
		f.rows = append(f.rows, machines[name].rows...)
		if machines[name].customer != f.customer { // a finding about several customers has none
			f.customer = ""
		}
	}

	f.addEvidence(v.T("Run %d times on %s and %s, as %s.", "%d-mal an %s auf %s ausgeführt, als %s.", runCount, v.Count(len(days), "day", "Tag", "Tagen"), v.Machines(len(names), true), runs[0].GetUser()))
	if len(runs) < len(cmd.runs) {
		f.addEvidence(v.T("Earlier runs are not counted.", "Frühere Läufe sind nicht gezählt."))
	}

	// Suggest the command line that creates the job.
	if len(names) > maxMachinesInCommand {
		names = []string{"SELECTOR"}
	}
	// A command that ran on at least half of the days is suggested as a daily job.
	schedule := "weekly"
	if 2*len(days) >= periodDays {
		schedule = "daily"
	}
	if work := workArguments(cmd.summary, runs[0].GetWorkHash()); work != nil {
		f.command = commandLine(slices.Concat([]string{"warren", "job", "create"}, names, []string{"--every", schedule, "--user", runs[0].GetUser()}, work))
	}
	if f.command == "" {
		f.addEvidence(v.T("The record does not have all of it, so give it to warren job create as you ran it.", "Die Aufzeichnung ist nicht vollständig; geben Sie den Befehl warren job create so, wie er ausgeführt wurde."))
	}

	g.addFinding(f)
	return nil
}

// workArguments returns the final arguments of "warren job create" for the work that a summary
// describes. It returns nil unless that work matches signedHash, which a technician has signed. The
// check is needed because a machine can report any summary, and even a true summary lacks scripts,
// variables and the end of a long command.
func workArguments(summary string, signedHash []byte) []string {
	matchesHash := func(w *jobv1.Work) bool {
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(w)
		hash := sha256.Sum256(encoded)
		return err == nil && bytes.Equal(hash[:], signedHash)
	}

	words := splitSummary(summary)
	if matchesHash(&jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: words}}}) {
		return append([]string{"--"}, words...)
	}

	if len(words) < 2 {
		return nil
	}
	// The summary of the action "service.restart" begins with "service restart".
	action := &jobv1.Action{Name: words[0] + "." + words[1], Args: words[2:]}
	if matchesHash(&jobv1.Work{What: &jobv1.Work_Action{Action: action}}) {
		return append([]string{"--action", action.GetName(), "--"}, action.GetArgs()...)
	}
	return nil
}

// splitSummary splits a summary back into the words from which job.Summary made it.
func splitSummary(summary string) (words []string) {
	for summary != "" {
		word, rest := cutWord(summary)
		words = append(words, word)
		summary = strings.TrimPrefix(rest, " ")
	}
	return words
}

// cutWord splits the first word off a summary, which must not be empty. A word has one of three
// forms: a quoted Go string, a path with backslashes in single quotes, or plain text up to the next
// space.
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
