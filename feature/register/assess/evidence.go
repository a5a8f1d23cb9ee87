package assess

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	jobv1 "warren/api/warren/job/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/value"
	"warren/node/client"
	"warren/node/fault"
)

// goodForDays is how long a contact or a probe suggests an answer.
const goodForDays = 90

// jobsWait bounds the wait for all linked jobs, so that the questions open without controllers.
const jobsWait = 3 * time.Second

// evidence is what is known about some components today.
type evidence struct {
	book   *book.Book
	models models
	today  value.Date
	// jobs are by the word in the field job.
	jobs map[string]*linkedJob
}

// linkedJob is what the field job leads to.
type linkedJob struct {
	// found is the evidence of AssessmentQuestion.
	found   string
	lastRun value.Date
}

// gather asks once for each job that one of the components links to.
func (s service) gather(ctx context.Context, g graph, components []*book.Row) evidence {
	e := evidence{g.Book, g.models, value.DateOf(time.Now()), map[string]*linkedJob{}}
	ctx, cancel := context.WithTimeout(ctx, jobsWait)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(8)
	for _, r := range components {
		if word := r.Get("job"); word != "" && e.jobs[word] == nil {
			j := &linkedJob{found: "job-unknown"}
			e.jobs[word] = j
			if ctx.Err() == nil {
				asking.Go(func() error {
					*j = s.lookUp(ctx, word)
					return nil
				})
			}
		}
	}
	_ = asking.Wait() // none fails
	return e
}

func (s service) lookUp(ctx context.Context, word string) (j linkedJob) {
	r, err := s.jobs.Get(ctx, &jobv1.GetJobRequest{Job: word, Limit: 100})
	switch {
	case err != nil && fault.KindOf(err) == fault.NotFound:
		return linkedJob{found: "job-missing"}
	case err != nil:
		return linkedJob{found: "job-unknown"}
	}
	for _, result := range r.GetResults() {
		if result.GetStarted() != 0 {
			j.lastRun = max(j.lastRun, dateOf(result.GetStarted()))
		}
	}
	switch r.GetJob().GetState() {
	case jobv1.JobState_JOB_STATE_FAILED, jobv1.JobState_JOB_STATE_STOPPED, jobv1.JobState_JOB_STATE_CANCELLED, jobv1.JobState_JOB_STATE_EXPIRED:
		j.found = "job-ended"
	default:
		j.found = "job"
	}
	return j
}

func dateOf(millis int64) value.Date { return value.DateOf(time.UnixMilli(millis)) }

// question gives the answer to one question about a component, and the evidence beside it.
func (e evidence) question(r *book.Row, key string) *registerv1.AssessmentQuestion {
	q := &registerv1.AssessmentQuestion{Key: key, Answer: e.models.answer(r, key)}
	if q.GetAnswer() != r.Get(key) {
		q.AnsweredBy = e.models.source(r, key).Name()
	}
	if r.Table != book.Components {
		return q
	}
	switch key {
	case compatible:
		if names := e.conflicts(r); len(names) > 0 {
			q.Evidence, q.Subject = "conflict", fault.FirstNames(names)
		}
	case manageable:
		e.manageable(q, r.Facts)
	case automatable:
		if j := e.jobs[r.Get("job")]; j != nil {
			q.Evidence = j.found
			q.Subject = r.Get("job")
			q.Date = j.lastRun.String()
			// Only a person can tell that a job covers all that the component needs.
			if j.found == "job" {
				q.Suggestion = partly
			}
		}
	case reachable:
		if p, ok := lastProbe(r); ok {
			q.Evidence, q.Subject = p.outcome, p.from
			e.suggest(q, p.date, p.suggestion())
		}
	}
	return q
}

// conflicts names the components that r conflicts with, whichever of the two says so.
func (e evidence) conflicts(r *book.Row) (names []string) {
	for _, other := range e.book.Linked(r, "conflicts_with") {
		names = append(names, other.Name())
	}
	for _, l := range e.book.Backlinks(r) {
		if l.Key == "conflicts_with" && l.Row.Customer == r.Customer {
			names = append(names, l.Row.Name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// manageable never suggests no: what has no agent may be managed by other means.
func (e evidence) manageable(q *registerv1.AssessmentQuestion, f *registerv1.Facts) {
	q.Subject = f.GetName()
	switch {
	case f == nil:
		q.Evidence = "no-device"
		return
	case f.GetRole() == client.RoleClient:
		q.Evidence = "client"
		return
	case f.GetPrivate():
		q.Evidence = "private"
		return
	case f.GetRole() == "agentless":
		q.Evidence = "source"
	default:
		q.Evidence = "agent"
	}
	if f.GetState() == "online" {
		e.suggest(q, e.today, yes)
	} else if f.GetLastContact() != 0 {
		e.suggest(q, dateOf(f.GetLastContact()), yes)
	}
}

func (e evidence) suggest(q *registerv1.AssessmentQuestion, date value.Date, answer string) {
	q.Date = date.String()
	q.Outdated = e.today-date > goodForDays
	if !q.GetOutdated() {
		q.Suggestion = answer
	}
}
