package quorate

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf16"
)

// These types describe the responses to encoding/json, which is the reference for the decoder.
type (
	referenceHeader struct {
		ClusterID uint64 `json:"cluster_id,string"`
		Revision  int64  `json:"revision,string"`
	}
	referenceKeyValue struct {
		Key         []byte `json:"key"`
		Value       []byte `json:"value"`
		ModRevision int64  `json:"mod_revision,string"`
		Lease       int64  `json:"lease,string"`
	}
	referenceRange struct {
		Header referenceHeader     `json:"header"`
		Kvs    []referenceKeyValue `json:"kvs"`
		More   bool                `json:"more"`
	}
	referenceWatch struct {
		Result struct {
			Header       referenceHeader `json:"header"`
			CancelReason string          `json:"cancel_reason"`
			Events       []struct {
				Type string            `json:"type"`
				Kv   referenceKeyValue `json:"kv"`
			} `json:"events"`
		} `json:"result"`
	}
)

// valueOf returns nil for an empty value, as the gateway's omission of it does.
func valueOf(value []byte) []byte { return append([]byte(nil), value...) }

func rangeByReference(text []byte) (any, error) {
	var parsed referenceRange
	err := json.Unmarshal(text, &parsed)
	expected := &rangeResponse{Header: responseHeader(parsed.Header), More: parsed.More}
	for _, item := range parsed.Kvs {
		expected.Kvs = append(expected.Kvs, KeyValue{string(item.Key), valueOf(item.Value), item.ModRevision})
		expected.LastLease = item.Lease
	}
	return expected, err
}

func watchByReference(text []byte) (any, error) {
	var parsed referenceWatch
	err := json.Unmarshal(text, &parsed)
	expected := &watchResponse{Header: responseHeader(parsed.Result.Header), CancelReason: parsed.Result.CancelReason}
	for _, event := range parsed.Result.Events {
		item := event.Kv
		expected.Events = append(expected.Events, Event{string(item.Key), valueOf(item.Value), event.Type == "DELETE", item.ModRevision})
	}
	return expected, err
}

// generator writes responses as any proxy might: with whitespace, escapes, nulls, unknown fields and any order.
type generator struct {
	*rand.Rand
	escapeOdds int // One of this many characters is escaped without need.
	maxBytes   int
}

func (g generator) oneOf(choices ...string) string { return choices[g.Intn(len(choices))] }
func (g generator) space() string                  { return g.oneOf("", "", "", " ", "\n", "\r\n\t ") }
func (g generator) integer() string                { return g.quote(strconv.FormatInt(g.Int63()>>g.Intn(63)-5, 10)) }

func (g generator) quote(text string) string {
	var quoted strings.Builder
	for _, character := range text {
		switch escapes := g.Intn(g.escapeOdds) == 0; {
		case character == '"' || character == '\\' || character == '/' && escapes:
			quoted.WriteString(`\` + string(character))
		case character < ' ' || escapes:
			for _, unit := range utf16.Encode([]rune{character}) {
				fmt.Fprintf(&quoted, `\u%04x`, unit)
			}
		default:
			quoted.WriteRune(character)
		}
	}
	return `"` + quoted.String() + `"`
}

func (g generator) text() string {
	return g.quote(g.oneOf("", "plain", `"}],\`, "café 😀\n", `ends with \`))
}

func (g generator) bytes() string {
	data := make([]byte, g.Intn(g.maxBytes))
	g.Read(data)
	return g.quote(base64.StdEncoding.EncodeToString(data))
}

func (g generator) array(element func() string) string {
	elements := make([]string, g.Intn(4))
	for i := range elements {
		elements[i] = g.space() + element() + g.space()
	}
	return "[" + strings.Join(elements, ",") + g.space() + "]"
}

// object takes names and values in turn. It omits some fields, and adds unknown ones.
func (g generator) object(fields ...string) string {
	for g.Intn(3) == 0 {
		fields = append(fields, g.oneOf("", "version", "keys", "prev_kv", `"key"`), g.anyValue())
	}
	var members []string
	for _, i := range g.Perm(len(fields) / 2) {
		name, value := fields[2*i], fields[2*i+1]
		switch g.Intn(16) {
		case 0:
			continue
		case 1:
			value = "null"
		}
		members = append(members, g.space()+g.quote(name)+g.space()+":"+g.space()+value+g.space())
	}
	return "{" + strings.Join(members, ",") + g.space() + "}"
}

func (g generator) anyValue() string {
	switch g.Intn(6) {
	case 0:
		return g.array(g.anyValue)
	case 1:
		return g.object("key", g.text(), "error", g.text())
	case 2:
		return g.text()
	default:
		return g.oneOf("true", "false", "null", "0", "-12", "1.5e+30", "2E-1")
	}
}

func (g generator) header() string {
	return g.object("cluster_id", g.quote(strconv.FormatUint(g.Uint64(), 10)), "revision", g.integer())
}

func (g generator) keyValue() string {
	return g.object("key", g.bytes(), "value", g.bytes(), "mod_revision", g.integer(), "lease", g.integer())
}

func (g generator) rangeResponse() string {
	return g.object("header", g.header(), "kvs", g.array(g.keyValue), "more", g.oneOf("true", "false"))
}

func (g generator) watchResponse() string {
	event := func() string { return g.object("type", g.quote(g.oneOf("PUT", "DELETE")), "kv", g.keyValue()) }
	return g.object("result", g.object("header", g.header(), "events", g.array(event), "cancel_reason", g.text()))
}

// pieces delivers its input in reads of random sizes.
type pieces struct {
	*rand.Rand
	rest     []byte
	maxBytes int
}

func (p *pieces) Read(buffer []byte) (int, error) {
	if size := p.Intn(p.maxBytes) + 1; size < len(buffer) {
		buffer = buffer[:size]
	}
	count := copy(buffer, p.rest)
	if p.rest = p.rest[count:]; len(p.rest) == 0 {
		return count, io.EOF
	}
	return count, nil
}

func (g generator) decoderOf(text []byte) *decoder {
	return &decoder{source: &pieces{g.Rand, text, 1 << g.Intn(18)}}
}

var responseKinds = []struct {
	generate  func(generator) string
	reference func([]byte) (any, error)
	newTarget func() any
}{
	{generator.rangeResponse, rangeByReference, func() any { return &rangeResponse{} }},
	{generator.watchResponse, watchByReference, func() any { return &watchResponse{} }},
	{generator.rangeResponse, func(text []byte) (any, error) { // A response that does not decode itself.
		expected := &referenceRange{}
		return expected, json.Unmarshal(text, expected)
	}, func() any { return &referenceRange{} }},
}

func newGenerator(seed int64) generator {
	random := rand.New(rand.NewSource(seed))
	return generator{random, []int{2, 50, 1 << 30}[random.Intn(3)], 12}
}

func TestAStreamOfValidResponsesDecodesAsWithEncodingJSON(t *testing.T) {
	for seed := int64(0); seed < 1500; seed++ {
		g, kind := newGenerator(seed), responseKinds[int(seed)%len(responseKinds)]
		if seed%250 == 0 {
			g.maxBytes = 2 * fullReadBytes
		}
		texts := []string{kind.generate(g), kind.generate(g), kind.generate(g)}
		d, target := g.decoderOf([]byte(g.space()+strings.Join(texts, g.space())+g.space())), kind.newTarget()

		for _, text := range texts {
			expected, err := kind.reference([]byte(text))
			if err != nil {
				t.Fatalf("seed %d: the generator has written %.2000s: %v", seed, text, err)
			}
			if _, resets := target.(message); !resets {
				target = kind.newTarget()
			}
			if failure := d.response(target); d.err != nil || failure != nil || !reflect.DeepEqual(target, expected) {
				t.Fatalf("seed %d: %.2000s\ngave %.200v, %q and %v", seed, text, target, failure, d.err)
			}
			d.shrink()
		}
		if err := d.finish(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func TestATruncatedResponseIsAnError(t *testing.T) {
	for seed := int64(0); seed < 60; seed++ {
		g, kind := newGenerator(seed), responseKinds[int(seed)%len(responseKinds)]
		text := []byte(kind.generate(g))
		for size := range text {
			d, target := g.decoderOf(text[:size]), kind.newTarget()
			if d.response(target); !errors.Is(d.err, io.ErrUnexpectedEOF) || !reflect.DeepEqual(target, kind.newTarget()) {
				t.Fatalf("seed %d: %s\ngave %v and %v", seed, text[:size], target, d.err)
			}
		}
	}
}

func TestADamagedResponseIsAnErrorUnlessEncodingJSONAcceptsIt(t *testing.T) {
	// These have no letters of field names, because encoding/json also matches names in another case.
	const damage = "{}[]\",:\\ \n\x00\xff=+-.09Zz"
	for seed := int64(0); seed < 600; seed++ {
		g, kind := newGenerator(seed), responseKinds[int(seed)%len(responseKinds)]
		text := kind.generate(g)
		for attempt := 0; attempt < 50; attempt++ {
			at := g.Intn(len(text))
			damaged := []byte(text[:at] + g.oneOf("", string(damage[g.Intn(len(damage)):][:1])) + text[at+g.Intn(2):])
			d, target := g.decoderOf(damaged), kind.newTarget()
			failure := d.response(target)
			err := d.finish()

			expected, referenceErr := kind.reference(damaged)
			if failure != nil && json.Valid(damaged) { // A nested field "error" has moved to the top.
				continue
			}
			if (err == nil) != (referenceErr == nil) || err == nil && !reflect.DeepEqual(target, expected) {
				t.Fatalf("seed %d: %q\ngave %v and %v\nand not %v and %v", seed, damaged, target, err, expected, referenceErr)
			}
		}
	}
}

func TestGetReadsWhatAProxyMayMakeOfAResponse(t *testing.T) {
	const found = `{"kvs":[{"key":"aw==","value":"dg==","mod_revision":"7"}]}`
	indented := func(text string) string {
		var out bytes.Buffer
		if err := json.Indent(&out, []byte(text), "", "  "); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	cases := []struct {
		name   string
		status int
		body   string
		code   Code // Zero if Get succeeds.
		tries  int32
	}{
		{"indented", 200, "\n\n" + indented(found) + "\n", 0, 1},
		{"numbers without quotes", 200, strings.Replace(found, `"7"`, "7", 1), 0, 1},
		{"a null error", 200, `{"error":null,` + found[1:], 0, 1},
		{"an indented refusal", 403, indented(`{"error":"no","message":"no","code":7}`), CodePermissionDenied, 1},
		{"a refusal after heartbeats", 200, "\n" + indented(`{"id":1,"error":{"message":"no","grpc_code":7}}`), CodePermissionDenied, 1},
		{"truncated", 200, `{"kvs":[{"key":"aw==","value":"b2xk"},`, 0, 2},
		{"with more text", 200, `{"kvs":[{"key":"aw==","value":"b2xk"}]}]`, 0, 2},
		{"a raw line break in base64", 200, "{\"kvs\":[{\"value\":\"b2xk\n\n\n\n\"}]}", 0, 2},
		{"nested too deeply", 200, `{"deep":` + strings.Repeat("[", maxNesting) + strings.Repeat("]", maxNesting) + "}", 0, 2},
		{"no object", 200, "null", 0, 2},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			var tries atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/v3/kv/range" && tries.Add(1) == 1 {
					w.WriteHeader(c.status)
					fmt.Fprint(w, c.body)
				} else {
					fmt.Fprint(w, found)
				}
			}))
			defer server.Close()
			client, err := New(Config{Endpoints: []string{server.URL}, Timeout: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()

			item, err := client.Get(context.Background(), "k")
			var failure *Error
			if c.code != 0 && (!errors.As(err, &failure) || failure.Code != c.code) {
				t.Errorf("the error is %v, and should have the code %d", err, c.code)
			}
			if c.code == 0 && !reflect.DeepEqual(item, KeyValue{"k", []byte("v"), 7}) || tries.Load() != c.tries {
				t.Errorf("Get returned %v and %v after %d requests", item, err, tries.Load())
			}
		})
	}
}
