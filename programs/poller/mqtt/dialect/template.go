package dialect

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/scanner"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/sensor"
)

// maxTemplateBytes bounds the size of a template, and thereby the work for each message.
const maxTemplateBytes = 256

// template is a compiled Jinja template from Home Assistant's discovery. Only the common forms are
// supported:
//
//	{{ value }}   {{ value_json.a['b'][0] }}   {{ (value_json.a | float / 10) | round(1) }}
//	{{ 'ON' if value_json.a == 1 else 'OFF' }}   {% if value_json.a %}ON{% else %}OFF{% endif %}
type template struct {
	render expression
	// key is the first JSON path that the template reads, with _ between the parts, or "" if it
	// reads none.
	key string
}

// payload is a message's payload, as text and parsed as JSON.
type payload struct {
	text string
	json gjson.Result
}

// An expression evaluates a part of a template for a payload. The result has the kind None if the
// payload lacks the value. A number from the payload keeps its original spelling in Text. An empty
// list or object is the boolean false, and also keeps its spelling in Text.
type expression func(payload) sensor.Value

// templateCache compiles templates, and remembers the result for each text.
type templateCache struct {
	compiled map[string]*template
	ifBlock  *regexp.Regexp // matches the form {% if %}, which compile rewrites
}

func newTemplateCache() templateCache {
	block := func(words string) string { return `\{%-?\s*` + words + `\s*-?%\}` }
	word := `\s*([\w ]*?)\s*`
	return templateCache{map[string]*template{}, regexp.MustCompile(`^` + block(`if (.+?)`) + word + block(`else`) + word + block(`endif`) + `$`)}
}

// compile compiles a template, and returns nil if its form is not supported. An empty text gives a
// template that yields the whole payload.
func (ts templateCache) compile(text string) *template {
	if t, known := ts.compiled[text]; known || len(text) > maxTemplateBytes {
		return t
	}

	source := ts.ifBlock.ReplaceAllString(strings.TrimSpace(text), `{{ '$2' if $1 else '$3' }}`)
	if source == "" {
		source = "{{ value }}"
	}

	p := &parser{}
	p.scanner.Init(strings.NewReader(strings.ReplaceAll(source, "'", `"`)))
	p.scanner.Error = func(*scanner.Scanner, string) { p.failed = true }
	p.scanner.Mode = scanner.ScanIdents | scanner.ScanFloats | scanner.ScanStrings
	p.next()

	p.expect("{", "{")
	t := &template{render: p.parseConditional()}
	// "" is the end of the text.
	p.expect("}", "}", "")
	if p.failed {
		t = nil
	} else {
		t.key = p.key
	}

	if len(ts.compiled) < 10_000 {
		ts.compiled[text] = t
	}
	return t
}

// parser is a recursive descent parser for a subset of Jinja's grammar, in which a filter binds
// more tightly than arithmetic.
type parser struct {
	scanner scanner.Scanner
	// token is the current token, and key becomes template.key.
	token, key string
	failed     bool
}

// next returns the current token, and moves to the following one. The token is empty at the end of
// the text, and after a failure.
func (p *parser) next() string {
	token := p.token
	p.token = ""
	if !p.failed && p.scanner.Scan() != scanner.EOF {
		p.token = p.scanner.TokenText()
	}
	return token
}

// accept consumes the current token if it is the given one, and reports whether it was.
func (p *parser) accept(token string) bool {
	if p.token != token {
		return false
	}
	p.next()
	return true
}

// expect consumes the given tokens, and marks the parse as failed if they are not next.
func (p *parser) expect(tokens ...string) {
	for _, token := range tokens {
		if !p.accept(token) {
			p.failed = true
		}
	}
}

// parseConditional parses "A" or "A if TEST else B". TEST is a value, a comparison by == or !=, or
// a value followed by "is defined".
func (p *parser) parseConditional() expression {
	then := p.parseSum()
	if !p.accept("if") {
		return then
	}

	test := p.parseSum()
	negated := p.token == "!"
	var compareTo expression
	isDefinedTest := p.accept("is")
	if isDefinedTest {
		p.expect("defined")
	} else if p.accept("=") || p.accept("!") {
		p.expect("=")
		compareTo = p.parseSum()
	}
	p.expect("else")
	otherwise := p.parseConditional()

	return func(in payload) sensor.Value {
		v := test(in)
		holds := v.Number != 0 || (v.Kind == sensor.Text && v.Text != "")
		if compareTo != nil {
			holds = equalValues(v, compareTo(in)) != negated
		}

		switch {
		case isDefinedTest && v.Kind == sensor.None && then(in).Kind != sensor.None:
			// The else branch must not supply a default for a missing reading. So it is used for an
			// undefined value only if the first branch does not depend on that value.
			return otherwise(in)
		case v.Kind == sensor.None:
			return v
		case holds, isDefinedTest:
			return then(in)
		}
		return otherwise(in)
	}
}

// equalValues reports whether two values are equal. A text equals only the same text. All other
// values are compared as numbers.
func equalValues(a, b sensor.Value) bool {
	if a.Kind == sensor.Text || b.Kind == sensor.Text {
		return a.Kind == b.Kind && a.Text == b.Text
	}
	return numberOf(a) == numberOf(b)
}

func (p *parser) parseSum() expression { return p.parseChain("+", "-", p.parseProduct) }

func (p *parser) parseProduct() expression { return p.parseChain("*", "/", p.parseFiltered) }

// parseChain parses operands that are joined by either of two operators, from left to right.
func (p *parser) parseChain(operatorA, operatorB string, parseOperand func() expression) expression {
	e := parseOperand()
	for p.token == operatorA || p.token == operatorB {
		operator := p.next()
		right := parseOperand()
		e = binaryOperation(e, operator, right)
	}
	return e
}

// binaryOperation returns the expression that applies +, -, *, / or "round" to two numbers. For
// "round", right is the number of decimal places.
func binaryOperation(left expression, operator string, right expression) expression {
	return func(in payload) sensor.Value {
		a := numberOf(left(in))
		b := numberOf(right(in))
		switch operator {
		case "+":
			return numberValue(a + b)
		case "-":
			return numberValue(a - b)
		case "*":
			return numberValue(a * b)
		case "round":
			return numberValue(math.RoundToEven(a*math.Pow(10, b)) / math.Pow(10, b))
		}
		return numberValue(a / b)
	}
}

// numberOf converts a value to a number. It returns NaN if the value is not numeric.
func numberOf(v sensor.Value) float64 {
	if v.Kind == sensor.Text {
		if n, err := strconv.ParseFloat(strings.TrimSpace(v.Text), 64); err == nil {
			return n
		}
	} else if v.Kind == sensor.Number || (v.Kind == sensor.Boolean && v.Text == "") {
		return v.Number
	}
	return math.NaN()
}

// numberValue returns n as a Value, whose kind is None if n is not finite.
func numberValue(n float64) sensor.Value {
	if math.IsNaN(n) || math.IsInf(n, 0) {
		return sensor.Value{}
	}
	return sensor.Value{Kind: sensor.Number, Number: n}
}

func constantExpression(v sensor.Value) expression { return func(payload) sensor.Value { return v } }

// parseFiltered parses a value followed by any number of filters.
func (p *parser) parseFiltered() expression {
	e := p.parsePrimary()
	for p.accept("|") {
		name := p.next()
		argument := constantExpression(numberValue(0))
		if p.accept("(") && !p.accept(")") {
			argument = p.parseSum()
			p.expect(")")
		}
		e = p.applyFilter(name, e, argument)
	}
	return e
}

// applyFilter returns the expression that applies the named filter to e. No filter gives a default
// for a missing value, since the default would be a reading that nobody took.
func (p *parser) applyFilter(name string, e, argument expression) expression {
	switch name {
	case "float":
		return func(in payload) sensor.Value { return numberValue(numberOf(e(in))) }
	case "int":
		return func(in payload) sensor.Value { return numberValue(math.Trunc(numberOf(e(in)))) }
	case "round":
		return binaryOperation(e, "round", argument)
	case "multiply":
		return binaryOperation(e, "*", argument)
	case "upper", "lower":
		return func(in payload) sensor.Value {
			v := e(in)
			if v.Kind != sensor.None && name == "upper" {
				return sensor.Value{Kind: sensor.Text, Text: strings.ToUpper(v.String())}
			} else if v.Kind != sensor.None {
				return sensor.Value{Kind: sensor.Text, Text: strings.ToLower(v.String())}
			}
			return v
		}
	}

	// These filters are accepted, but leave the value unchanged.
	p.failed = p.failed || !slices.Contains([]string{"is_defined", "default", "string", "trim", "to_json", "tojson"}, name)
	return e
}

// parsePrimary parses a name, a literal, a conversion, a negation or an expression in parentheses.
func (p *parser) parsePrimary() expression {
	switch token := p.next(); token {
	case "value":
		return func(in payload) sensor.Value {
			return sensor.Value{Kind: sensor.Text, Text: strings.TrimSpace(in.text)}
		}
	case "None", "none":
		return constantExpression(sensor.Value{})
	case "value_json":
		return p.parsePath()
	case "(":
		inner := p.parseConditional()
		p.expect(")")
		return inner
	case "float", "int":
		p.expect("(")
		converted := p.applyFilter(token, p.parseConditional(), nil)
		p.expect(")")
		return converted
	case "-":
		return binaryOperation(constantExpression(numberValue(0)), "-", p.parsePrimary())
	default:
		v := sensor.Parse(strings.ToLower(token))
		if v.Kind == sensor.Text {
			text, err := strconv.Unquote(token)
			v.Text = text
			p.failed = p.failed || err != nil
		}
		return constantExpression(v)
	}
}

// parsePath parses the keys after value_json, in the forms .a, ["a"], [0] and .get("a").
func (p *parser) parsePath() expression {
	var keys, escaped []string
	for p.token == "." || p.token == "[" {
		opening := p.next()
		key := p.next()
		if opening == "[" {
			if !strings.HasPrefix(key, `"`) && sensor.Parse(key).Kind != sensor.Number {
				p.failed = true
			}
			p.expect("]")
		} else if key == "get" && p.accept("(") {
			key = p.next()
			p.expect(")")
		}

		key = strings.Trim(key, `"`)
		keys = append(keys, key)
		escaped = append(escaped, gjson.Escape(key))
	}

	if p.key == "" {
		p.key = strings.Join(keys, "_")
	}
	path := strings.Join(escaped, ".")

	return func(in payload) sensor.Value {
		r := in.json
		if path != "" {
			r = r.Get(path)
		}

		// A number keeps its spelling. An empty list or object is false. Any other list or object
		// is its JSON text, and null is the empty text.
		v := valueOf(r)
		if r.Type == gjson.Number {
			v.Text = r.Raw
		} else if r.Type == gjson.JSON && strings.Trim(r.Raw[1:], " \t\r\n]}") == "" {
			v = sensor.Bool(false, r.Raw)
		} else if r.Type == gjson.JSON || (r.Exists() && r.Type == gjson.Null) {
			v = sensor.Value{Kind: sensor.Text, Text: strings.TrimPrefix(r.Raw, "null")}
		}
		return v
	}
}
