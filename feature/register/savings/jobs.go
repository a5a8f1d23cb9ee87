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
	"unicode"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/feature/register/book"
	"warren/feature/register/value"
	"warren/fleet/job"
	"warren/internal/shellword"
)

const (
	// leastRuns makes a command a habit.
	leastRuns = 3
	// maxJobs bounds the list that is searched. The machines of a run take a question each, so
	// maxRuns bounds those of one command, and maxQuestions those of all.
	maxJobs      = 2000
	maxRuns      = 50
	maxQuestions = 500

	// maxNamed bounds the machines in a command line.
	maxNamed = 20
)

// habit is the runs by hand of the same work as the same user, the newest first.
type habit struct {
	runs []job.Header
	// summary is the machines' word for the work, which nobody has signed.
	summary string
	// automated says that a recurring job does it, so that older runs do not count.
	automated bool
}

// repeated finds the commands that could be jobs.
func (v *survey) repeated(ctx context.Context) *group {
	g := &group{kind: "job", action: "automate", title: v.T("Commands that could be jobs", "Befehle, die Jobs sein könnten"), method: v.T(
		"The same work was run by hand at least %d times in the last %d days. What is typed into terminals is not recorded.",
		"Dieselbe Arbeit wurde in den letzten %[2]d Tagen mindestens %[1]d-mal von Hand ausgeführt. Eingaben in Terminals werden nicht aufgezeichnet.", leastRuns, periodDays)}
	what, cut := v.T("commands that were run by hand", "von Hand ausgeführte Befehle"), false
	ask(ctx, v, what, jobv1connect.NewJobStoreServiceClient, func(ctx context.Context, c jobv1connect.JobStoreServiceClient) error {
		list, err := c.List(ctx, &jobv1.ListJobsRequest{Limit: maxJobs, Customer: v.scope.Customer, ExtendedSchedules: true, ManyDevices: true})
		if err != nil {
			return err
		}
		habits, reachesBack := v.habits(g, list.GetJobs())
		cut = !reachesBack && len(list.GetJobs()) >= maxJobs
		questions := maxQuestions
		for _, h := range habits {
			if questions < leastRuns {
				g.notJudged++
				continue
			}
			runs := h.runs[:min(len(h.runs), maxRuns, questions)]
			questions -= len(runs)
			if err := v.suggest(ctx, c, g, h, runs); err != nil {
				return err
			}
		}
		return nil
	})
	if cut {
		v.notChecked(v.T("older commands", "ältere Befehle"), v.T("only the newest %d jobs are searched", "nur die neuesten %d Jobs werden durchsucht", maxJobs))
	}
	return g
}

// habits groups a list of jobs, which has the newest first, and gives the most frequent first.
func (v *survey) habits(g *group, jobs []*jobv1.StoredJob) (out []*habit, reachesBack bool) {
	since := v.now.AddDate(0, 0, -periodDays).UnixMilli()
	log := v.host.Machine.Trust()
	byWork := map[[2]string]*habit{}
	mesh := log.Mesh()
	for _, j := range jobs {
		h, err := job.OpenManifest(j.GetSigned().GetManifest())
		if _, known := log.Technician(h.GetAuthor()); err != nil || !known || !bytes.Equal(h.GetMesh(), mesh[:]) {
			continue
		}
		if h.GetCreated() < since {
			reachesBack = true
			continue
		}
		key := [2]string{h.GetUser(), string(h.GetWorkHash())}
		if byWork[key] == nil {
			byWork[key] = &habit{}
			out = append(out, byWork[key])
		}
		switch same := byWork[key]; {
		case !h.GetDirect():
			same.automated = same.automated || h.GetTerms().GetSchedule().GetEvery() != "" && j.GetProgress().GetState() != jobv1.JobState_JOB_STATE_CANCELLED
		case !same.automated:
			same.runs = append(same.runs, h)
			same.summary = cmp.Or(same.summary, j.GetProgress().GetSummary())
		}
	}
	out = slices.DeleteFunc(out, func(h *habit) bool {
		g.skip(len(h.runs) >= leastRuns && h.summary == "") // the caller may not read the work
		return len(h.runs) < leastRuns || h.summary == ""
	})
	slices.SortStableFunc(out, func(a, b *habit) int { return cmp.Compare(len(b.runs), len(a.runs)) })
	return out, reachesBack
}

// suggest adds a habit to g, if enough of its runs were on machines of the survey.
func (v *survey) suggest(ctx context.Context, c jobv1connect.JobStoreServiceClient, g *group, h *habit, runs []job.Header) error {
	times := 0
	days := map[value.Date]bool{}
	machines := map[string]*machine{}
	for _, run := range runs {
		answer, err := c.Get(ctx, &jobv1.GetJobRequest{Job: run.ID.String(), ManyDevices: true})
		if err != nil {
			return err
		}
		here := false
		for _, result := range answer.GetResults() {
			if m := v.byDevice[result.GetNode()]; m != nil && m.record.GetId() == result.GetNode() {
				here, machines[m.name] = true, m
			}
		}
		if here {
			times++
			days[value.DateOf(time.UnixMilli(run.GetCreated()))] = true
		}
	}
	if times < leastRuns {
		return nil
	}
	names := slices.SortedFunc(maps.Keys(machines), book.CompareText)
	f := &finding{name: h.summary, customer: machines[names[0]].customer, rank: float64(times), figures: map[string]float64{
		"runs": float64(times), "days": float64(len(days)), "machines": float64(len(names)),
	}}
	for _, name := range names {
		f.rows = append(f.rows, machines[name].rows...)
		if machines[name].customer != f.customer {
			f.customer = ""
		}
	}
	f.say(v.T("Run %d times on %s and %s, as %s.", "%d-mal an %s auf %s ausgeführt, als %s.", times, v.Count(len(days), "day", "Tag", "Tagen"), v.Machines(len(names), true), runs[0].GetUser()))
	if len(runs) < len(h.runs) {
		f.say(v.T("Earlier runs are not counted.", "Frühere Läufe sind nicht gezählt."))
	}
	if len(names) > maxNamed {
		names = []string{"SELECTOR"}
	}
	every := "weekly"
	if 2*len(days) >= periodDays {
		every = "daily"
	}
	if work := workWords(h.summary, runs[0].GetWorkHash()); work != nil {
		f.command = commandLine(slices.Concat([]string{"warren", "job", "create"}, names, []string{"--every", every, "--user", runs[0].GetUser()}, work))
	}
	if f.command == "" {
		f.say(v.T("The record does not have all of it, so give it to warren job create as you ran it.", "Die Aufzeichnung ist nicht vollständig; geben Sie den Befehl warren job create so, wie er ausgeführt wurde."))
	}
	g.add(f)
	return nil
}

// workWords are the last arguments of "warren job create" for the work that a summary stands
// for. They are nil unless that work has the hash that a technician has signed, since a machine
// can report any summary, and since one lacks scripts, variables and the end of a long command.
func workWords(summary string, signed []byte) []string {
	is := func(w *jobv1.Work) bool {
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(w)
		hash := sha256.Sum256(encoded)
		return err == nil && bytes.Equal(hash[:], signed)
	}
	words := wordsOf(summary)
	if is(&jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: words}}}) {
		return append([]string{"--"}, words...)
	}
	if len(words) >= 2 {
		if name := words[0] + "." + words[1]; is(&jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: name, Args: words[2:]}}}) {
			return append([]string{"--action", name, "--"}, words[2:]...)
		}
	}
	return nil
}

// wordsOf reverses job.Summary.
func wordsOf(summary string) (words []string) {
	for rest := summary; rest != ""; rest = strings.TrimPrefix(rest, " ") {
		path, after, closed := strings.Cut(rest[1:], "'")
		var word string
		if quoted, err := strconv.QuotedPrefix(rest); err == nil && rest[0] == '"' {
			word, _ = strconv.Unquote(quoted) // QuotedPrefix has read it
			rest = rest[len(quoted):]
		} else if rest[0] == '\'' && closed && strings.Contains(path, `\`) && !strings.Contains(path, `"`) {
			word, rest = path, after
		} else {
			word, rest, _ = strings.Cut(rest, " ")
		}
		words = append(words, word)
	}
	return words
}

// commandLine is for this machine's shell. It is empty where a word cannot be shown as it is.
func commandLine(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsPrint(r) }) {
			return ""
		}
		quoted[i] = cmp.Or(shellword.Quote(word), `""`)
	}
	return strings.Join(quoted, " ")
}
