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

// syntaxHint is text with the usual slips corrected if it then parses, else an example.
func syntaxHint(env *cel.Env, text string) string {
	const quoted = `"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`
	for _, slip := range [][2]string{
		{`\b([\d.]+) *([KMGT]i?B)\b`, "$1 * $2"},
		{`\b(site|customer):(` + quoted + `)`, "device.$1 == $2"},
		{`\btag:(` + quoted + `)`, "$1 in device.tags"},
		{`(=)`, "=="},
	} {
		// Strings and whole operators match first, and stay as they are.
		re := regexp.MustCompile(quoted + `|[=!<>]=|` + slip[0])
		text = re.ReplaceAllStringFunc(text, func(found string) string {
			if groups := re.FindStringSubmatch(found); groups == nil || groups[1] == "" {
				return found
			}
			return re.ReplaceAllString(found, slip[1])
		})
	}
	if _, issues := env.Parse(text); issues.Err() != nil || strings.ContainsFunc(text, unicode.IsControl) {
		return exampleHint
	}
	return text
}

// Warnings names the comparisons in a query that are valid but hardly meant, each
// with what to write instead.
func Warnings(text string) (warnings []string) {
	if len(text) > maxQuery || !IsExpression(text) {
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
			if args := operands(x, operator); args != nil {
				warnings = append(warnings, misleading(args[0], args[1]), misleading(args[1], args[0]))
			}
		}
		for _, operator := range []string{operators.Equals, operators.NotEquals} {
			if args := operands(x, operator); args != nil {
				warnings = append(warnings, unquoted(args[0], args[1]))
			}
		}
	}))
	return slices.Compact(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }))
}

// unquoted says so where a setting, which is text, is compared with a number or a truth value.
func unquoted(x, other ast.Expr) string {
	path, ok := pathOf(x)
	if v := other.AsLiteral(); ok && v != nil && v.Type() != types.StringType && (strings.HasPrefix(path, "device.settings.") || strings.HasPrefix(path, "device.desired.")) {
		return fmt.Sprintf(`%s is text, so it never equals %v; try: "%[2]v"`, path, v.Value())
	}
	return ""
}

// misleading says what is wrong with ordering a field against a constant, if anything.
func misleading(x, limit ast.Expr) string {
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
