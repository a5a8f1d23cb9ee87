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
	// maxCost bounds the steps of an expression with a loop, for one machine.
	maxCost = 100_000

	exampleHint = `device.role == "device"`
	fieldsHint  = "device.FIELD as in warren devices --fields"
)

// expression evaluates CEL. To CEL, device is a nested map. Building that for each
// machine is slow, so every path that is written out becomes a variable of its own.
type expression struct {
	fields    []field
	units     map[string]types.Int
	variables []variable
	needs     Depth
	loops     bool
	// missing are the errors of looking up a package or service that a machine lacks.
	missing []string

	program cel.Program
	unknown ref.Val
	device  *Device
	// differs tells that an individual field was asked of a device that stands for a cohort.
	differs bool
	// about are the classes whose own fields it reads.
	about []string
}

type variable struct {
	name string
	get  func(*Device) ref.Val
	// value is the present machine's, once read: a loop must not build a list again.
	value ref.Val
}

func compileExpression(text string) (*Query, error) {
	e := &expression{fields: fields(), unknown: types.NewUnknown(0, nil), units: map[string]types.Int{
		"KB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
	}}
	env, err := cel.NewEnv(versionFunction())
	if err != nil {
		return nil, fmt.Errorf("prepare expressions: %w", err)
	}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		return nil, mistake(syntaxHint(env, text), issues)
	}
	e.rewrite(ast.NavigateAST(parsed.NativeRep()))
	now := timestamp(time.Now().UnixMilli())
	e.variables = append(e.variables, variable{name: "now", get: func(*Device) ref.Val { return now }}, variable{name: "device", get: e.tree})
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
		return nil, mistake(exampleHint, issues)
	}
	options := []cel.ProgramOption{cel.EvalOptions(cel.OptOptimize)}
	if e.loops { // counting steps triples the time, and without a loop the text's length bounds them
		options = append(options, cel.CostLimit(maxCost))
	}
	if e.program, err = env.Program(checked, options...); err != nil {
		return nil, invalid(exampleHint, "mistake in the expression: %w", err)
	}
	return &Query{Needs: e.needs, Reads: e.needs, text: text, judge: e.judge, judgeCohort: e.judgeCohort, about: e.about}, nil
}

func mistake(hint string, issues *cel.Issues) error {
	first := issues.Errors()[0] // the library's own text draws a picture over several lines
	return invalid(hint, "mistake in the expression: %s, at character %d", first.Message, first.Location.Column()+1)
}

// rewrite replaces paths by variables, and notes what the expression needs.
func (e *expression) rewrite(x ast.NavigableExpr) {
	if f, ok := partialCVEsField(x); ok {
		e.bind(x, f)
		return
	}
	if path, ok := pathOf(x); ok && !shadowed(x) {
		for _, f := range e.fields {
			switch full := "device." + f.path; {
			case path == full, path == "device.source" && f.path == "source.name" && usedAsText(x):
				if class := classOfField(f.path); class != "" {
					e.about = append(e.about, class)
				}
				e.bind(x, f)
				return
			case f.kind == "map" && strings.HasPrefix(path, full+"."):
				e.missing = append(e.missing, "no such key: "+path[len(full)+1:])
			case path != "device" && strings.HasPrefix(full, path+"."):
				e.needs = max(e.needs, Summary)
			}
		}
	}
	if args := operands(x, "text"); len(args) == 1 && !x.AsCall().IsMemberFunction() {
		if words, constant := args[0].AsLiteral().(types.String); constant {
			matches := textMatcher(strings.TrimSpace(string(words)))
			e.bind(x, field{value: value{"bool", Summary, func(d *Device) ref.Val { return types.Bool(matches(d)) }}})
			return
		}
	}
	e.loops = e.loops || x.Kind() == ast.ComprehensionKind
	if size := e.size(x); size != nil {
		x.SetKindCase(ast.NewExprFactory().NewLiteral(0, size))
		return
	}
	for _, child := range x.Children() {
		e.rewrite(child)
	}
}

// size is the value of x if it is a number times a unit, else nil. CEL would multiply
// again for each machine, and refuse 1.5 * GB.
func (e *expression) size(x ast.Expr) ref.Val {
	args := operands(x, operators.Multiply)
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

// bind makes x, which names a field or asks has() of it, a variable.
func (e *expression) bind(x ast.Expr, f field) {
	v := variable{name: fmt.Sprintf("@%d", len(e.variables)), get: f.get}
	if x.Kind() == ast.SelectKind && x.AsSelect().IsTestOnly() {
		v.get = func(d *Device) ref.Val { return types.Bool(f.get(d) != nil) }
	}
	e.variables = append(e.variables, v)
	e.needs = max(e.needs, f.depth)
	x.SetKindCase(ast.NewExprFactory().NewIdent(0, v.name))
}

// pathOf reads device.a.b and device["a"]["b"] as "device.a.b".
func pathOf(x ast.Expr) (string, bool) {
	switch args := operands(x, operators.Index); {
	case x.Kind() == ast.SelectKind:
		path, ok := pathOf(x.AsSelect().Operand())
		return path + "." + x.AsSelect().FieldName(), ok
	case args != nil:
		path, ok := pathOf(args[0])
		key, constant := args[1].AsLiteral().(types.String)
		return path + "." + string(key), ok && constant
	}
	return "device", x.AsIdent() == "device"
}

// operands returns the arguments of x if it applies operator, else nil.
func operands(x ast.Expr, operator string) []ast.Expr {
	if x.Kind() != ast.CallKind || x.AsCall().FunctionName() != operator {
		return nil
	}
	return x.AsCall().Args()
}

// usedAsText reports whether x is one side of == or !=, what "in" looks for, or what a method such
// as startsWith is called on.
func usedAsText(x ast.NavigableExpr) bool {
	parent, ok := x.Parent()
	if !ok {
		return false
	}
	if parent.Kind() == ast.CallKind && parent.AsCall().IsMemberFunction() && parent.AsCall().Target().ID() == x.ID() {
		return true
	}
	in := operands(parent, operators.In)
	isCompared := operands(parent, operators.Equals) != nil || operands(parent, operators.NotEquals) != nil
	return isCompared || in != nil && in[0].ID() == x.ID()
}

// shadowed reports whether x lies in a loop whose own variable is called device.
func shadowed(x ast.NavigableExpr) bool {
	parent, ok := x.Parent()
	if !ok {
		return false
	}
	loop := parent.AsComprehension()
	bindsDevice := parent.Kind() == ast.ComprehensionKind && loop.IterVar() == "device" && loop.IterRange().ID() != x.ID()
	return bindsDevice || shadowed(parent)
}

// tree is device as a whole, for what names no field: a key that is computed or mistyped.
func (e *expression) tree(d *Device) ref.Val {
	root := map[string]any{}
	for _, f := range e.fields {
		if f.depth <= min(e.needs, Summary) {
			in, key := branch(root, f.path)
			if v := f.get(d); v != nil {
				in[key] = v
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
		if own := e.device.own; own != nil && own.read {
			v.value = nil
			own.read = false
			e.differs = true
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

func (e *expression) judge(devices []Device, out []Verdict) (err error) {
	var input any = e
	e.differs = false
	if !e.loops { // a frame counts steps, so with loops each machine gets its own
		frame, err := interpreter.NewExecutionFrame(e)
		if err != nil {
			return fmt.Errorf("prepare the expression: %w", err)
		}
		defer frame.Close()
		input = frame
	}
	// Every machine needs the first variable. Read in one go, their cache misses overlap.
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

func (e *expression) judgeCohort(d *Device) Verdict {
	for v := range e.variables {
		e.variables[v].value = nil
	}
	e.device = d
	e.differs = false
	switch v, err := e.evaluate(e); {
	case err != nil, v == Undecided && (e.differs || hasClass(d, e.about)): // a mistake is then found at a device, which has a name
		return Undecided
	case v == Yes:
		return Yes
	}
	return No
}

func (e *expression) evaluate(input any) (Verdict, error) {
	out, _, err := e.program.Eval(input)
	switch {
	case err != nil && slices.Contains(e.missing, err.Error()) && e.differs:
		return Undecided, nil
	case err != nil && slices.Contains(e.missing, err.Error()):
		return No, nil
	case err != nil:
		return No, invalid(fieldsHint, "mistake in the expression, found at device %q: %w", e.device.name(), err)
	case types.IsUnknown(out):
		return Undecided, nil
	}
	match, ok := out.(types.Bool)
	if !ok {
		return No, invalid(exampleHint, "the expression must be true or false, but gives %s", out.Type().TypeName())
	}
	return verdict(bool(match)), nil
}
