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

// graph holds what one request works with: the dependencies between the caller's rows, and the
// models of the laptops and desktops.
type graph struct {
	impact.Graph
	models models
}

// open reads the register for the local caller of ctx.
func (s service) open(ctx context.Context, customer string) (g graph, err error) {
	g.Book, g.Scope, err = s.register.OpenFor(ctx, customer)
	if err != nil {
		return g, err
	}
	g.models = indexModels(g.Book)
	return g, nil
}

// findRow finds the row of a table that has a name. A customer's operations may need the provider's
// rows, so it finds those within any customer's scope too.
func findRow(g graph, table, name string) (*book.Row, error) {
	if g.Scope.Only {
		return g.Book.FindLink(g.Scope.Customer, book.Field{To: table}, name)
	}
	return g.Book.Find(g.Scope, table, name)
}

// findAssessable finds the row with a name among the rows that have questions: a component, or else
// a licence or a row that another row needs.
func findAssessable(g graph, name string) (*book.Row, error) {
	component, componentErr := findRow(g, book.Components, name)
	if fault.KindOf(componentErr) != fault.NotFound {
		return component, componentErr
	}
	for _, table := range book.TableNames() {
		r, err := findRow(g, table, name)
		if fault.KindOf(err) == fault.NotFound {
			continue
		}
		if err != nil {
			return nil, err
		}
		if impact.IsLicence(r) || isNeeded(g, r) {
			return r, nil
		}
	}
	return nil, componentErr
}

// isNeeded reports whether another row needs r in a way that counts for a score.
func isNeeded(g graph, r *book.Row) bool {
	for key := range g.NeededBy(r) {
		if countsForScore(key, r) {
			return true
		}
	}
	return false
}
