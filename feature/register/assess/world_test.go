package assess

import (
	"context"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/node/fault"
)

// fakeJobs are by name. A nil one cannot be looked up.
type fakeJobs map[string]*jobv1.GetJobResponse

func (f fakeJobs) Get(_ context.Context, req *jobv1.GetJobRequest) (*jobv1.GetJobResponse, error) {
	j, exists := f[req.GetJob()]
	switch {
	case !exists:
		return nil, fault.New(fault.NotFound, "there is no such job")
	case j == nil:
		return nil, fault.New(fault.Unavailable, "no controller answers")
	}
	return j, nil
}

type world struct {
	*storetest.World
	t       testing.TB
	service service
	jobs    fakeJobs
}

func newWorld(t testing.TB, customers ...string) *world {
	w := &world{World: storetest.New(t, customers...), t: t, jobs: fakeJobs{}}
	w.service = service{w.Register, w.jobs}
	return w
}

// add writes a component of the provider's, and gives its ID.
func (w *world) add(name string, fields ...string) string {
	return w.AddRow(book.Components, "", append(fields, "name", name)...).ID.String()
}

func (w *world) operation(name string, needs ...string) string {
	return w.add(name, "kind", "operation", "needs", strings.Join(needs, " "))
}

func (w *world) readiness(customer string) *registerv1.ReadinessResponse {
	w.t.Helper()
	r, err := w.service.Readiness(w.Ctx, &registerv1.ReadinessRequest{Customer: customer})
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}

func (w *world) questions(req *registerv1.QuestionsRequest) *registerv1.QuestionsResponse {
	w.t.Helper()
	r, err := w.service.Questions(w.Ctx, req)
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}

func (w *world) answer(req *registerv1.AnswerRequest) *registerv1.AnswerResponse {
	w.t.Helper()
	r, err := w.service.Answer(w.Ctx, req)
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}

func (w *world) row(name string) *book.Row {
	w.t.Helper()
	r, err := w.Book().Find(book.Scope{}, "", name)
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}
