package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"strings"

	"golang.org/x/tools/go/ast/astutil"
	"golang.org/x/tools/go/packages"
)

const (
	// markerPrefix begins the comment that says which commands print a value.
	markerPrefix = "JSON of "
	// hiddenMarker follows it where the value stays out of the manual.
	hiddenMarker = "a hidden command."
)

// output is a value that some commands print.
type output struct {
	position token.Position
	// invocations are commands with the flags that select this output, such as "devices --count-by".
	invocations []string
	remark      string
	shape       shape
}

// findOutputs returns the values that are marked in a package. It fails for those that lack a marker.
func findOutputs(p *packages.Package) ([]output, error) {
	shapes := newShapeReader(p)
	var outputs []output
	var problems []error
	for _, file := range p.Syntax {
		marked := map[ast.Expr]bool{}
		for _, comment := range file.Comments {
			marker, isMarker := strings.CutPrefix(strings.TrimSpace(comment.Text()), markerPrefix)
			if !isMarker {
				continue
			}
			position := p.Fset.Position(comment.Pos())
			value := printedValue(statementAfter(file, comment))
			if value == nil || types.IsInterface(p.TypesInfo.TypeOf(value)) {
				problems = append(problems, fmt.Errorf("%s: the next statement neither prints nor returns a value of a known type", position))
				continue
			}

			marked[value] = true
			if marker == hiddenMarker {
				continue
			}
			names, remark, _ := strings.Cut(joinLines(marker), ": ")
			invocations := strings.Split(strings.TrimSuffix(names, "."), ", ")
			outputs = append(outputs, output{position, invocations, remark, shapes.ofValue(value)})
		}

		for node := range ast.Preorder(file) {
			if value := argumentOf(node, "printJSON"); value != nil && !marked[value] && !types.IsInterface(p.TypesInfo.TypeOf(value)) {
				problems = append(problems, fmt.Errorf("%s: which commands print this? try: the comment // %sCOMMAND", p.Fset.Position(value.Pos()), markerPrefix))
			}
		}
	}
	return outputs, errors.Join(problems...)
}

// statementAfter returns the statement that follows a comment in its block, or nil.
func statementAfter(file *ast.File, comment *ast.CommentGroup) ast.Stmt {
	enclosing, _ := astutil.PathEnclosingInterval(file, comment.Pos(), comment.End())
	for node := range ast.Preorder(enclosing[0]) {
		if statement, ok := node.(ast.Stmt); ok && node.Pos() > comment.End() {
			return statement
		}
	}
	return nil
}

// printedValue returns the value that a statement prints or encodes, or else the last one that it returns.
func printedValue(statement ast.Stmt) ast.Expr {
	if statement == nil {
		return nil
	}
	for node := range ast.Preorder(statement) {
		for _, method := range []string{"printJSON", "Encode"} {
			if value := argumentOf(node, method); value != nil {
				return value
			}
		}
	}
	if returned, ok := statement.(*ast.ReturnStmt); ok && len(returned.Results) > 0 {
		return returned.Results[len(returned.Results)-1]
	}
	return nil
}

// argumentOf returns the only argument of node, if node calls a method of that name.
func argumentOf(node ast.Node, method string) ast.Expr {
	call, ok := node.(*ast.CallExpr)
	if !ok || len(call.Args) != 1 {
		return nil
	}
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok && selector.Sel.Name == method {
		return call.Args[0]
	}
	return nil
}

// joinLines puts a comment on one line, except that each item of a list keeps its own.
func joinLines(comment string) string {
	var joined strings.Builder
	for line := range strings.Lines(comment) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "- ") {
			joined.WriteString("\n" + line)
		} else if line != "" {
			joined.WriteString(" " + line)
		}
	}
	return strings.TrimPrefix(joined.String(), " ")
}
