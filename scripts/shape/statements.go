package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// maxValues is how many values one statement may assign. The results of one call
// count as one value.
const maxValues = 2

const (
	hiddenEffect  = "the condition does not use what the statement before it assigns; give that statement its own line"
	tooManyValues = "three or more values are assigned at once; assign each in its own statement"
)

// statements reports the statements of a file that do more than one thing.
func (r *report) statements(rel string, fset *token.FileSet, tree *ast.File) {
	ast.Inspect(tree, func(n ast.Node) bool {
		if finding := packed(n); finding != "" {
			r.find(fmt.Sprintf("%s:%d", rel, fset.Position(n.Pos()).Line), "%s", finding)
		}
		return true
	})
}

// packed returns the finding about n, or "" if there is none.
func packed(n ast.Node) string {
	switch n := n.(type) {
	case *ast.IfStmt:
		if !prepares(n.Init, n.Cond) {
			return hiddenEffect
		}
	case *ast.SwitchStmt:
		if !prepares(n.Init, switchConditions(n)...) {
			return hiddenEffect
		}
	case *ast.TypeSwitchStmt:
		if !prepares(n.Init, n.Assign) {
			return hiddenEffect
		}
	case *ast.AssignStmt:
		if len(n.Rhs) > maxValues && !isSwap(n) {
			return tooManyValues
		}
	case *ast.ValueSpec:
		if len(n.Values) > maxValues {
			return tooManyValues
		}
	}
	return ""
}

// switchConditions returns the tag of a switch and the expressions of its cases.
func switchConditions(s *ast.SwitchStmt) []ast.Node {
	var conditions []ast.Node
	if s.Tag != nil {
		conditions = append(conditions, s.Tag)
	}
	for _, clause := range s.Body.List {
		for _, e := range clause.(*ast.CaseClause).List {
			conditions = append(conditions, e)
		}
	}
	return conditions
}

// prepares reports whether init, the statement before the semicolon of an if or a
// switch, is absent or assigns only what the conditions need.
func prepares(init ast.Stmt, conditions ...ast.Node) bool {
	used := func(target ast.Expr) bool { return mentions(conditions, target) }
	unused := func(target ast.Expr) bool { return !used(target) }
	switch init := init.(type) {
	case nil:
		return true
	case *ast.IncDecStmt:
		return used(init.X)
	case *ast.AssignStmt:
		// One call may have further results, and new variables end with the
		// statement. Any other target is an effect of its own.
		if len(init.Rhs) == 1 || init.Tok == token.DEFINE {
			return slices.ContainsFunc(init.Lhs, used)
		}
		return !slices.ContainsFunc(init.Lhs, unused)
	}
	return false
}

// mentions reports whether target is written somewhere in nodes. A field of the same
// name as a variable does not count.
func mentions(nodes []ast.Node, target ast.Expr) bool {
	want := types.ExprString(target)
	if want == "_" {
		return false
	}
	found := false
	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		if e, ok := n.(ast.Expr); ok && types.ExprString(e) == want {
			found = true
		}
		if selector, ok := n.(*ast.SelectorExpr); ok {
			ast.Inspect(selector.X, visit)
			return false
		}
		return !found
	}
	for _, n := range nodes {
		ast.Inspect(n, visit)
	}
	return found
}

// isSwap reports whether an assignment only exchanges the values of its targets.
func isSwap(a *ast.AssignStmt) bool {
	return a.Tok == token.ASSIGN && slices.Equal(sortedTexts(a.Lhs), sortedTexts(a.Rhs))
}

func sortedTexts(expressions []ast.Expr) []string {
	var texts []string
	for _, e := range expressions {
		texts = append(texts, types.ExprString(e))
	}
	slices.Sort(texts)
	return texts
}
