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

// maxEvidenceAgeDays is the age up to which a contact with a device, or a probe, leads to a
// suggested answer.
const maxEvidenceAgeDays = 90

// jobLookupTimeout bounds the total wait for all linked jobs, so that the questions can be shown
// while no controller answers.
const jobLookupTimeout = 3 * time.Second

// evidence holds the observations from which answers about some components are suggested.
type evidence struct {
	book   *book.Book
	models modelIndex
	today  value.Date
	// jobs maps the value of a component's field "job" to that job.
	jobs map[string]*linkedJob
}

// linkedJob is the state of the job that a component names in its field "job".
type linkedJob struct {
	// status becomes the Evidence of an AssessmentQuestion. It is "job" for a job in good order,
	// and otherwise "job-ended", "job-missing" or "job-unknown".
	status  string
	lastRun value.Date
}

// gatherEvidence returns the evidence about components. It looks up each job that they name, and
// each job only once.
func (s service) gatherEvidence(ctx context.Context, g graph, components []*book.Row) evidence {
	e := evidence{book: g.Book, models: g.models, today: value.DateOf(time.Now()), jobs: map[string]*linkedJob{}}
	ctx, cancel := context.WithTimeout(ctx, jobLookupTimeout)
	defer cancel()

	var lookups errgroup.Group
	lookups.SetLimit(8)
	for _, component := range components {
		name := component.Get("job")
		if name == "" || e.jobs[name] != nil {
			continue
		}

		job := &linkedJob{status: "job-unknown"}
		e.jobs[name] = job
		if ctx.Err() == nil {
			lookups.Go(func() error {
				*job = s.lookUpJob(ctx, name)
				return nil
			})
		}
	}

	_ = lookups.Wait() // no lookup returns an error
	return e
}

func (s service) lookUpJob(ctx context.Context, name string) (job linkedJob) {
	found, err := s.jobs.Get(ctx, &jobv1.GetJobRequest{Job: name, Limit: 100})
	switch {
	case fault.KindOf(err) == fault.NotFound:
		return linkedJob{status: "job-missing"}
	case err != nil:
		return linkedJob{status: "job-unknown"}
	}

	for _, result := range found.GetResults() {
		if result.GetStarted() != 0 {
			job.lastRun = max(job.lastRun, dateOf(result.GetStarted()))
		}
	}

	switch found.GetJob().GetState() {
	case jobv1.JobState_JOB_STATE_FAILED, jobv1.JobState_JOB_STATE_STOPPED, jobv1.JobState_JOB_STATE_CANCELLED, jobv1.JobState_JOB_STATE_EXPIRED:
		job.status = "job-ended"
	default:
		job.status = "job"
	}
	return job
}

func dateOf(unixMillis int64) value.Date { return value.DateOf(time.UnixMilli(unixMillis)) }

// describeQuestion returns one question about a row, with its answer and its evidence.
func (e evidence) describeQuestion(r *book.Row, key string) *registerv1.AssessmentQuestion {
	q := &registerv1.AssessmentQuestion{Key: key, Answer: e.models.effectiveAnswer(r, key)}
	// An answer that differs from the row's own is inherited from another machine of its model.
	if q.GetAnswer() != r.Get(key) {
		q.AnsweredBy = e.models.representativeFor(r, key).Name()
	}

	if r.Table != book.Components {
		return q
	}
	switch key {
	case compatible:
		if names := e.conflictNames(r); len(names) > 0 {
			q.Evidence = "conflict"
			q.Subject = fault.FirstNames(names)
		}
	case manageable:
		e.addManageability(q, r.Facts)
	case automatable:
		if job := e.jobs[r.Get("job")]; job != nil {
			q.Evidence = job.status
			q.Subject = r.Get("job")
			q.Date = job.lastRun.String()
			// Only a person can tell whether a job automates everything, so never suggest yes.
			if job.status == "job" {
				q.Suggestion = partly
			}
		}
	case reachable:
		if p, ok := lastProbe(r); ok {
			q.Evidence = p.outcome
			q.Subject = p.from
			e.suggestIfRecent(q, p.date, p.suggestedAnswer())
		}
	}
	return q
}

// conflictNames returns the names of the components that r conflicts with. The link may be in
// either of the two rows.
func (e evidence) conflictNames(r *book.Row) (names []string) {
	for _, other := range e.book.Linked(r, "conflicts_with") {
		names = append(names, other.Name())
	}
	for _, link := range e.book.Backlinks(r) {
		if link.Key == "conflicts_with" && link.Row.Customer == r.Customer {
			names = append(names, link.Row.Name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// addManageability adds to q the evidence from the facts of a component's device. facts may be nil.
// It never suggests no, because a device without an agent may be managed by other means.
func (e evidence) addManageability(q *registerv1.AssessmentQuestion, facts *registerv1.Facts) {
	q.Subject = facts.GetName()
	switch {
	case facts == nil:
		q.Evidence = "no-device"
		return
	case facts.GetRole() == client.RoleClient:
		q.Evidence = "client"
		return
	case facts.GetPrivate():
		q.Evidence = "private"
		return
	case facts.GetRole() == "agentless":
		q.Evidence = "source"
	default:
		q.Evidence = "agent"
	}

	if facts.GetState() == "online" {
		e.suggestIfRecent(q, e.today, yes)
	} else if facts.GetLastContact() != 0 {
		e.suggestIfRecent(q, dateOf(facts.GetLastContact()), yes)
	}
}

// suggestIfRecent records the date of the evidence in q, and suggests answer unless the evidence is
// too old.
func (e evidence) suggestIfRecent(q *registerv1.AssessmentQuestion, date value.Date, answer string) {
	q.Date = date.String()
	q.Outdated = e.today-date > maxEvidenceAgeDays
	if !q.GetOutdated() {
		q.Suggestion = answer
	}
}
