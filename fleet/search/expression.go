package search

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"
)

const (
	// maxCost limits the steps that an expression with a loop may take for one machine.
	maxCost = 100_000

	exampleHint = `device.role == "device"`
	fieldsHint  = "device.FIELD as in warren devices --fields"
)

// expression is a compiled CEL expression and the state of its evaluation.
//
// To CEL, device is a nested map. Building that map for each machine is slow, so every path that is
// written out becomes a variable of its own.
type expression struct {
	fields []field
	// units maps a unit such as "GiB" to its size in bytes.
	units     map[string]types.Int
	variables []variable
	needs     Depth
	hasLoop   bool
	// missingKeyErrors are the messages with which CEL fails if the expression looks up a package
	// or service that a machine lacks. They mean that the machine does not match.
	missingKeyErrors []string

	program cel.Program
	// unknown is CEL's unknown value.
	unknown ref.Val
	// device is the device being evaluated.
	device *Device
	// readIndividual is true if the evaluation has asked for an individual field of a device that
	// stands for a cohort.
	readIndividual bool
	// classes are the device classes whose own fields the expression reads; see Query.classes.
	classes []string
}

// variable is a CEL variable whose value is read from the device being evaluated.
type variable struct {
	name string
	get  func(*Device) ref.Val
	// value caches the result of get for that device, so that a loop does not build a list again in
	// each step.
	value ref.Val
}

func compileExpression(text string) (*Query, error) {
	e := &expression{fields: allFields(), unknown: types.NewUnknown(0, nil), units: map[string]types.Int{
		"KB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
	}}

	env, err := cel.NewEnv(versionFunction())
	if err != nil {
		return nil, fmt.Errorf("prepare expressions: %w", err)
	}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		return nil, compileError(syntaxHint(env, text), issues)
	}

	e.rewritePaths(ast.NavigateAST(parsed.NativeRep()))
	now := celTimestamp(time.Now().UnixMilli())
	e.variables = append(e.variables, variable{name: "now", get: func(*Device) ref.Val { return now }}, variable{name: "device", get: e.deviceMap})

	// Declare the variables and units, so that the rewritten expression can be checked.
	var declared []cel.EnvOption
	for _, v := range e.variables {
		declared = append(declared, cel.Variable(v.name, cel.DynType))
	}
	for name, size := range e.units {
		declared = append(declared, cel.Constant(name, cel.IntType, size))
	}
	if env, err = env.Extend(declared...); err != nil {
		return nil, fmt.Errorf("prepare expressions: %w", err)
	}

	checked, issues := env.Check(parsed)
	if issues.Err() != nil {
		return nil, compileError(exampleHint, issues)
	}

	options := []cel.ProgramOption{cel.EvalOptions(cel.OptOptimize)}
	// Counting steps triples the time. Without a loop, the length of the text already limits the
	// steps.
	if e.hasLoop {
		options = append(options, cel.CostLimit(maxCost))
	}
	if e.program, err = env.Program(checked, options...); err != nil {
		return nil, invalidArgument(exampleHint, "mistake in the expression: %w", err)
	}

	return &Query{Needs: e.needs, Reads: e.needs, text: text, matchBlock: e.matchBlock, matchCohort: e.matchCohort, classes: e.classes}, nil
}

// compileError returns an error that describes the first of the issues.
func compileError(hint string, issues *cel.Issues) error {
	first := issues.Errors()[0] // issues.Err() would draw a picture over several lines
	return invalidArgument(hint, "mistake in the expression: %s, at character %d", first.Message, first.Location.Column()+1)
}

// rewritePaths replaces the paths in x by variables, and records how much the expression needs to
// know of a machine. It also replaces calls of text() by variables, and sizes such as 2 * GB by
// constants.
func (e *expression) rewritePaths(x ast.NavigableExpr) {
	if f, ok := partialCVEsField(x); ok {
		e.replaceByVariable(x, f)
		return
	}

	if path, ok := pathOf(x); ok && !isDeviceShadowed(x) {
		for _, f := range e.fields {
			switch full := "device." + f.path; {
			// The path names a field. device.source, where it is used as text, is short for
			// device.source.name.
			case path == full, path == "device.source" && f.path == "source.name" && isUsedAsText(x):
				if class := classOfField(f.path); class != "" {
					e.classes = append(e.classes, class)
				}
				e.replaceByVariable(x, f)
				return
			// The path names a key of a map.
			case f.kind == "map" && strings.HasPrefix(path, full+"."):
				e.missingKeyErrors = append(e.missingKeyErrors, "no such key: "+path[len(full)+1:])
			// The path names a group of fields, such as device.os.
			case path != "device" && strings.HasPrefix(full, path+"."):
				e.needs = max(e.needs, Summary)
			}
		}
	}

	if args := operandsOf(x, "text"); len(args) == 1 && !x.AsCall().IsMemberFunction() {
		if words, isConstant := args[0].AsLiteral().(types.String); isConstant {
			matches := textMatcher(strings.TrimSpace(string(words)))
			e.replaceByVariable(x, field{accessor: accessor{"bool", Summary, func(d *Device) ref.Val { return types.Bool(matches(d)) }}})
			return
		}
	}

	e.hasLoop = e.hasLoop || x.Kind() == ast.ComprehensionKind
	if size := e.constantSize(x); size != nil {
		x.SetKindCase(ast.NewExprFactory().NewLiteral(0, size))
		return
	}
	for _, child := range x.Children() {
		e.rewritePaths(child)
	}
}

// constantSize returns the value of x if x is a number times a unit, and otherwise nil. CEL itself
// would multiply again for each machine, and would refuse 1.5 * GB.
func (e *expression) constantSize(x ast.Expr) ref.Val {
	args := operandsOf(x, operators.Multiply)
	if args == nil {
		return nil
	}

	unit, isUnit := e.units[args[1].AsIdent()]
	if n, ok := args[0].AsLiteral().(types.Double); ok && isUnit {
		return n * types.Double(unit)
	}
	if n, ok := args[0].AsLiteral().(types.Int); ok && isUnit && !types.IsError(n.Multiply(unit)) {
		return n * unit
	}
	return nil
}

// replaceByVariable replaces x by a new variable that reads the field f. If x is a call of has(),
// the variable says whether the field is known.
func (e *expression) replaceByVariable(x ast.Expr, f field) {
	v := variable{name: fmt.Sprintf("@%d", len(e.variables)), get: f.get}
	if x.Kind() == ast.SelectKind && x.AsSelect().IsTestOnly() {
		v.get = func(d *Device) ref.Val { return types.Bool(f.get(d) != nil) }
	}
	e.variables = append(e.variables, v)
	e.needs = max(e.needs, f.depth)
	x.SetKindCase(ast.NewExprFactory().NewIdent(0, v.name))
}

// pathOf returns "device.a.b" for both device.a.b and device["a"]["b"]. It returns false if x is
// not such a path.
func pathOf(x ast.Expr) (string, bool) {
	switch args := operandsOf(x, operators.Index); {
	case x.Kind() == ast.SelectKind:
		path, ok := pathOf(x.AsSelect().Operand())
		return path + "." + x.AsSelect().FieldName(), ok
	case args != nil:
		path, ok := pathOf(args[0])
		key, isConstant := args[1].AsLiteral().(types.String)
		return path + "." + string(key), ok && isConstant
	}
	return "device", x.AsIdent() == "device"
}

// operandsOf returns the arguments of x if x is a call of operator, and otherwise nil.
func operandsOf(x ast.Expr, operator string) []ast.Expr {
	if x.Kind() != ast.CallKind || x.AsCall().FunctionName() != operator {
		return nil
	}
	return x.AsCall().Args()
}

// isUsedAsText reports whether x is an operand of == or !=, the left operand of "in", or the
// receiver of a method such as startsWith.
func isUsedAsText(x ast.NavigableExpr) bool {
	parent, ok := x.Parent()
	if !ok {
		return false
	}
	if parent.Kind() == ast.CallKind && parent.AsCall().IsMemberFunction() && parent.AsCall().Target().ID() == x.ID() {
		return true
	}

	in := operandsOf(parent, operators.In)
	isCompared := operandsOf(parent, operators.Equals) != nil || operandsOf(parent, operators.NotEquals) != nil
	return isCompared || in != nil && in[0].ID() == x.ID()
}

// isDeviceShadowed reports whether x lies in a loop whose own variable is called device.
func isDeviceShadowed(x ast.NavigableExpr) bool {
	parent, ok := x.Parent()
	if !ok {
		return false
	}
	loop := parent.AsComprehension()
	bindsDevice := parent.Kind() == ast.ComprehensionKind && loop.IterVar() == "device" && loop.IterRange().ID() != x.ID()
	return bindsDevice || isDeviceShadowed(parent)
}

// deviceMap returns the variable device as a whole nested map. Only expressions that name no field
// need it, such as those with a computed or mistyped key.
func (e *expression) deviceMap(d *Device) ref.Val {
	root := map[string]any{}
	for _, f := range e.fields {
		if f.depth <= min(e.needs, Summary) {
			parent, key := parentMap(root, f.path)
			if v := f.get(d); v != nil {
				parent[key] = v
			}
		}
	}
	return types.NewStringInterfaceMap(types.DefaultTypeAdapter, root)
}

// ResolveName implements cel.Activation.
func (e *expression) ResolveName(name string) (any, bool) {
	for i := range e.variables {
		v := &e.variables[i]
		if v.name != name {
			continue
		}

		if v.value == nil {
			v.value = v.get(e.device)
		}
		// An individual field is unknown for a device that stands for a cohort.
		if own := e.device.individual; own != nil && own.wasRead {
			v.value = nil
			own.wasRead = false
			e.readIndividual = true
		}
		if v.value == nil {
			v.value = e.unknown
		}
		return v.value, true
	}
	return nil, false
}

// Parent implements cel.Activation.
func (*expression) Parent() cel.Activation { return nil }

// matchBlock implements Query.matchBlock.
func (e *expression) matchBlock(devices []Device, out []Verdict) (err error) {
	var input any = e
	e.readIndividual = false
	if !e.hasLoop { // The machines can share one frame, unless the frame has to count each machine's steps.
		frame, err := interpreter.NewExecutionFrame(e)
		if err != nil {
			return fmt.Errorf("prepare the expression: %w", err)
		}
		defer frame.Close()
		input = frame
	}

	// Every machine needs the first variable. Reading it for all machines in one loop lets the
	// cache misses overlap.
	var first [blockSize]ref.Val
	for i := range devices {
		first[i] = e.variables[0].get(&devices[i])
	}

	for i := range devices {
		for v := range e.variables {
			e.variables[v].value = nil
		}
		e.device = &devices[i]
		e.variables[0].value = first[i]
		if out[i], err = e.evaluate(input); err != nil {
			return err
		}
	}
	return nil
}

// matchCohort implements Query.matchCohort.
func (e *expression) matchCohort(d *Device) Verdict {
	for v := range e.variables {
		e.variables[v].value = nil
	}
	e.device = d
	e.readIndividual = false

	// The devices must be evaluated one by one after an error, or if the result is undecided and
	// either depends on an individual field or has to be counted for their class. In any other
	// undecided cohort, no device can match.
	switch v, err := e.evaluate(e); {
	case err != nil, v == Undecided && (e.readIndividual || hasClass(d, e.classes)):
		// An error recurs for a single device, which the message can then name.
		return Undecided
	case v == Yes:
		return Yes
	}
	return No
}

// evaluate runs the program for e.device. input is e, or an execution frame around e.
func (e *expression) evaluate(input any) (Verdict, error) {
	out, _, err := e.program.Eval(input)
	switch {
	// The expression looked up a key that the machine lacks, which means no match. If an individual
	// field was unknown too, some devices of the cohort may still match.
	case err != nil && slices.Contains(e.missingKeyErrors, err.Error()) && e.readIndividual:
		return Undecided, nil
	case err != nil && slices.Contains(e.missingKeyErrors, err.Error()):
		return No, nil
	case err != nil:
		return No, invalidArgument(fieldsHint, "mistake in the expression, found at device %q: %w", e.device.name(), err)
	case types.IsUnknown(out):
		return Undecided, nil
	}

	match, ok := out.(types.Bool)
	if !ok {
		return No, invalidArgument(exampleHint, "the expression must be true or false, but gives %s", out.Type().TypeName())
	}
	return verdictOf(bool(match)), nil
}
