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

// Jobs is the part of JobService that looks up a component's linked job. It answers with the rights
// of the local caller in the context.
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

// graph holds the inputs of one request: the dependencies between the rows that the caller may
// read, and the models of the laptops and desktops.
type graph struct {
	impact.Graph
	models modelIndex
}

// openGraph reads the register for the local caller in ctx.
func (s service) openGraph(ctx context.Context, customer string) (g graph, err error) {
	g.Book, g.Scope, err = s.register.OpenFor(ctx, customer)
	if err != nil {
		return g, err
	}
	g.models = indexModels(g.Book)
	return g, nil
}

// findRow returns the row of a table that name identifies. Within one customer's scope it also
// finds the provider's rows, because the customer's operations may need them.
func findRow(g graph, table, name string) (*book.Row, error) {
	if g.Scope.OneCustomer {
		return g.Book.FindLink(g.Scope.Customer, book.Field{To: table}, name)
	}
	return g.Book.Find(g.Scope, table, name)
}

// findAssessable returns the row that name identifies among the rows that can be assessed. It looks
// for a component first, and then for a licence or a row that another row needs.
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
