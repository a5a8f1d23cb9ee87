package assess

import (
	"context"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/store"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/host"
)

// service implements AssessService.
type service struct {
	register *store.Register
	jobs     Jobs
}

// Jobs is the part of JobService that looks up the job which a component links to. It answers with
// the rights of the local caller of the context.
type Jobs interface {
	Get(context.Context, *jobv1.GetJobRequest) (*jobv1.GetJobResponse, error)
}

// Feature serves AssessService.
func Feature(r *store.Register, jobs Jobs) host.Feature {
	return host.Feature{Local: func(l host.Local) []host.Route {
		s := service{r, jobs}
		return []host.Route{host.Service(rpc.Service(registerv1connect.RegisterAssessServiceHandler).Handler(s, l.Options()))}
	}}
}

// graph is the dependencies of one request, with the models of its machines.
type graph struct {
	impact.Graph
	models models
}

func (s service) open(ctx context.Context, customer string) (r *store.Register, g graph, err error) {
	g.Book, g.Scope, err = s.register.OpenFor(ctx, customer)
	if err == nil {
		g.models = modelsOf(g.Book)
	}
	return s.register, g, err
}

// find finds a row by a word. A customer's operations may need the provider's rows, so those are
// found for any customer.
func find(g graph, table, word string) (*book.Row, error) {
	if g.Scope.Only {
		return g.Book.FindLink(g.Scope.Customer, book.Field{To: table}, word)
	}
	return g.Book.Find(g.Scope, table, word)
}

// subject finds what a word names among the rows that have questions: a component, or else a
// licence or another row that something needs.
func subject(g graph, word string) (*book.Row, error) {
	r, missing := find(g, book.Components, word)
	if missing == nil || fault.KindOf(missing) != fault.NotFound {
		return r, missing
	}
	for _, table := range book.TableNames() {
		r, err := find(g, table, word)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return nil, err
		}
		if err == nil && (impact.IsLicence(r) || isNeeded(g, r)) {
			return r, nil
		}
	}
	return nil, missing
}

func isNeeded(g graph, r *book.Row) bool {
	for key := range g.NeededBy(r) {
		if counts(key, r) {
			return true
		}
	}
	return false
}
