package dialect

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/scanner"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/mqtt/sensor"
)

// maxTemplate bounds a template, and with it the work for each message.
const maxTemplate = 256

// template is one of the common forms of Home Assistant's Jinja templates:
//
//	{{ value }}   {{ value_json.a['b'][0] }}   {{ (value_json.a | float / 10) | round(1) }}
//	{{ 'ON' if value_json.a == 1 else 'OFF' }}   {% if value_json.a %}ON{% else %}OFF{% endif %}
type template struct {
	render expression
	// key is the first path into the JSON that it reads, with _ between the parts.
	key string
}

// payload is a message as it is, and as JSON.
type payload struct {
	text string
	json gjson.Result
}

// An expression gives None for what a message lacks. A number has its spelling as its Text, and
// so has an empty list or object, which is a boolean that is false.
type expression func(payload) sensor.Value

// templates compiles each text once.
type templates struct {
	compiled  map[string]*template
	condition *regexp.Regexp
}

func newTemplates() templates {
	block := func(words string) string { return `\{%-?\s*` + words + `\s*-?%\}` }
	word := `\s*([\w ]*?)\s*`
	return templates{map[string]*template{}, regexp.MustCompile(`^` + block(`if (.+?)`) + word + block(`else`) + word + block(`endif`) + `$`)}
}

// compile returns nil for a form that is not supported. An empty text gives the payload.
func (ts templates) compile(text string) *template {
	if t, known := ts.compiled[text]; known || len(text) > maxTemplate {
		return t
	}
	source := ts.condition.ReplaceAllString(strings.TrimSpace(text), `{{ '$2' if $1 else '$3' }}`)
	if source == "" {
		source = "{{ value }}"
	}
	p := &parser{}
	p.scanner.Init(strings.NewReader(strings.ReplaceAll(source, "'", `"`))).Error = func(*scanner.Scanner, string) { p.failed = true }
	p.scanner.Mode = scanner.ScanIdents | scanner.ScanFloats | scanner.ScanStrings
	p.next()
	p.expect("{", "{")
	t := &template{render: p.conditional()}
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

// parser descends through Jinja's grammar, in which a filter binds more tightly than arithmetic.
type parser struct {
	scanner    scanner.Scanner
	token, key string
	failed     bool
}

// next returns the token, and moves on. It is empty at the end, and after a failure.
func (p *parser) next() string {
	token := p.token
	p.token = ""
	if !p.failed && p.scanner.Scan() != scanner.EOF {
		p.token = p.scanner.TokenText()
	}
	return token
}

func (p *parser) take(token string) bool { return p.token == token && p.next() == token }

func (p *parser) expect(tokens ...string) {
	for _, token := range tokens {
		p.failed = !p.take(token) || p.failed
	}
}

func (p *parser) conditional() expression {
	then := p.sum()
	if !p.take("if") {
		return then
	}
	test, negated := p.sum(), p.token == "!"
	var other expression
	defined := p.take("is")
	if defined {
		p.expect("defined")
	} else if p.take("=") || p.take("!") {
		p.expect("=")
		other = p.sum()
	}
	p.expect("else")
	otherwise := p.conditional()
	return func(in payload) sensor.Value {
		v := test(in)
		holds := v.Number != 0 || v.Kind == sensor.Text && v.Text != ""
		if other != nil {
			w := other(in)
			holds = negated != ((v.Kind == sensor.Text) == (w.Kind == sensor.Text) && (v.Kind == sensor.Text && v.Text == w.Text || v.Kind != sensor.Text && numberOf(v) == numberOf(w)))
		}
		switch {
		case defined && v.Kind == sensor.None && then(in).Kind != sensor.None: // so otherwise is no default for a missing reading
			return otherwise(in)
		case v.Kind == sensor.None:
			return v
		case holds, defined:
			return then(in)
		}
		return otherwise(in)
	}
}

func (p *parser) sum() expression {
	return p.chain("+", "-", func() expression { return p.chain("*", "/", p.filtered) })
}

func (p *parser) chain(one, other string, operand func() expression) expression {
	e := operand()
	for p.token == one || p.token == other {
		e = calculate(e, p.next(), operand())
	}
	return e
}

func calculate(left expression, operator string, right expression) expression {
	return func(in payload) sensor.Value {
		a, b := numberOf(left(in)), numberOf(right(in))
		switch operator {
		case "+":
			return number(a + b)
		case "-":
			return number(a - b)
		case "*":
			return number(a * b)
		case "round":
			return number(math.RoundToEven(a*math.Pow(10, b)) / math.Pow(10, b))
		}
		return number(a / b)
	}
}

// numberOf is NaN for what is no number.
func numberOf(v sensor.Value) float64 {
	if v.Kind == sensor.Text {
		if n, err := strconv.ParseFloat(strings.TrimSpace(v.Text), 64); err == nil {
			return n
		}
	} else if v.Kind == sensor.Number || v.Kind == sensor.Boolean && v.Text == "" {
		return v.Number
	}
	return math.NaN()
}

func number(n float64) sensor.Value {
	if math.IsNaN(n) || math.IsInf(n, 0) {
		return sensor.Value{}
	}
	return sensor.Value{Kind: sensor.Number, Number: n}
}

func constant(v sensor.Value) expression { return func(payload) sensor.Value { return v } }

func (p *parser) filtered() expression {
	e := p.primary()
	for p.take("|") {
		name, argument := p.next(), constant(number(0))
		if p.take("(") && !p.take(")") {
			argument = p.sum()
			p.expect(")")
		}
		e = p.filter(name, e, argument)
	}
	return e
}

// filter gives no default for what is missing, since that would be a reading which nobody took.
func (p *parser) filter(name string, e, argument expression) expression {
	switch name {
	case "float":
		return func(in payload) sensor.Value { return number(numberOf(e(in))) }
	case "int":
		return func(in payload) sensor.Value { return number(math.Trunc(numberOf(e(in)))) }
	case "round":
		return calculate(e, "round", argument)
	case "multiply":
		return calculate(e, "*", argument)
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
	p.failed = p.failed || !slices.Contains([]string{"is_defined", "default", "string", "trim", "to_json", "tojson"}, name)
	return e
}

func (p *parser) primary() expression {
	switch token := p.next(); token {
	case "value":
		return func(in payload) sensor.Value {
			return sensor.Value{Kind: sensor.Text, Text: strings.TrimSpace(in.text)}
		}
	case "None", "none":
		return constant(sensor.Value{})
	case "value_json":
		return p.path()
	case "(":
		defer p.expect(")")
		return p.conditional()
	case "float", "int":
		p.expect("(")
		defer p.expect(")")
		return p.filter(token, p.conditional(), nil)
	case "-":
		return calculate(constant(number(0)), "-", p.primary())
	default:
		v := sensor.Parse(strings.ToLower(token))
		if v.Kind == sensor.Text {
			text, err := strconv.Unquote(token)
			v.Text = text
			p.failed = p.failed || err != nil
		}
		return constant(v)
	}
}

func (p *parser) path() expression {
	var keys, escaped []string
	for p.token == "." || p.token == "[" {
		opening, key := p.next(), p.next()
		if opening == "[" {
			p.failed = p.failed || !strings.HasPrefix(key, `"`) && sensor.Parse(key).Kind != sensor.Number
			p.expect("]")
		} else if key == "get" && p.take("(") {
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
		v := valueOf(r)
		if r.Type == gjson.Number {
			v.Text = r.Raw
		} else if r.Type == gjson.JSON && strings.Trim(r.Raw[1:], " \t\r\n]}") == "" {
			v = sensor.Bool(false, r.Raw)
		} else if r.Type == gjson.JSON || r.Exists() && r.Type == gjson.Null {
			v = sensor.Value{Kind: sensor.Text, Text: strings.TrimPrefix(r.Raw, "null")}
		}
		return v
	}
}
