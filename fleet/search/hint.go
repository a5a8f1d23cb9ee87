package search

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// syntaxHint returns a hint for an expression that does not parse. The hint is the text with common
// mistakes corrected, if it then parses, and otherwise an example.
func syntaxHint(env *cel.Env, text string) string {
	const quoted = `"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`
	// Each fix is a pattern and its replacement.
	for _, fix := range [][2]string{
		{`\b([\d.]+) *([KMGT]i?B)\b`, "$1 * $2"},
		{`\b(site|customer):(` + quoted + `)`, "device.$1 == $2"},
		{`\btag:(` + quoted + `)`, "$1 in device.tags"},
		{`(=)`, "=="},
	} {
		// Quoted strings and valid comparison operators match first, and stay as they are.
		re := regexp.MustCompile(quoted + `|[=!<>]=|` + fix[0])
		text = re.ReplaceAllStringFunc(text, func(found string) string {
			if groups := re.FindStringSubmatch(found); groups == nil || groups[1] == "" {
				return found
			}
			return re.ReplaceAllString(found, fix[1])
		})
	}

	if _, issues := env.Parse(text); issues.Err() != nil || strings.ContainsFunc(text, unicode.IsControl) {
		return exampleHint
	}
	return text
}

// Warnings returns a warning for each comparison in a query that is valid but probably a mistake.
// Each warning says what to write instead.
func Warnings(text string) (warnings []string) {
	if len(text) > maxQueryBytes || !IsExpression(text) {
		return nil
	}
	env, err := cel.NewEnv()
	if err != nil {
		return nil
	}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		return nil
	}

	ast.PreOrderVisit(parsed.NativeRep().Expr(), ast.NewExprVisitor(func(x ast.Expr) {
		for _, operator := range []string{operators.Less, operators.LessEquals, operators.Greater, operators.GreaterEquals} {
			if args := operandsOf(x, operator); args != nil {
				warnings = append(warnings, orderingWarning(args[0], args[1]), orderingWarning(args[1], args[0]))
			}
		}
		for _, operator := range []string{operators.Equals, operators.NotEquals} {
			if args := operandsOf(x, operator); args != nil {
				warnings = append(warnings, unquotedValueWarning(args[0], args[1]))
			}
		}
	}))
	return slices.Compact(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }))
}

// unquotedValueWarning returns a warning if x is a sensor's setting, which is text, and other is a
// number or a truth value. Otherwise it returns "".
func unquotedValueWarning(x, other ast.Expr) string {
	path, ok := pathOf(x)
	if v := other.AsLiteral(); ok && v != nil && v.Type() != types.StringType && (strings.HasPrefix(path, "device.settings.") || strings.HasPrefix(path, "device.desired.")) {
		return fmt.Sprintf(`%s is text, so it never equals %v; try: "%[2]v"`, path, v.Value())
	}
	return ""
}

// orderingWarning returns a warning if it is a mistake to compare the field x with the constant
// limit by <, <=, > or >=. Otherwise it returns "".
func orderingWarning(x, limit ast.Expr) string {
	path, ok := pathOf(x)
	if !ok {
		return ""
	}

	var n float64
	switch v := limit.AsLiteral().(type) {
	case types.String:
		isNamedAsVersion := strings.HasSuffix(path, "version") || strings.HasSuffix(path, "firmware")
		if isNamedAsVersion || path == "device.os.kernel" || strings.HasPrefix(path, "device.packages.") {
			return fmt.Sprintf(`%s is compared as text, where "12" comes before "9"; try: version() around both sides`, path)
		}
	case types.Int:
		n = float64(v)
	case types.Double:
		n = float64(v)
	}

	if n > 1 && (strings.HasSuffix(path, ".used") || path == "device.battery") {
		return fmt.Sprintf("%s runs from 0 to 1; try: %.6g for %g%%", path, n/100, n)
	}
	return ""
}
