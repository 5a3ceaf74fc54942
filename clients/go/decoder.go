package quorate

// This file reads the gateway's JSON. encoding/json takes two passes over each byte and uses reflection, which costs
// several times as much as the rest of a large response. The responses with keys therefore decode themselves in one
// pass, straight from the connection. All other responses, and strings with escapes, still go to encoding/json.

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
)

const (
	minBufferBytes = 4 << 10  // An idle stream keeps only this much.
	fullReadBytes  = 64 << 10 // A busy source gets a buffer of this size, which only a longer token makes larger.
	maxNesting     = 10000    // As in encoding/json.
)

// message is a response, or a part of one, that decodes itself.
type message interface {
	// decodeField reads the value of one field, or skips it. The name is valid only until then.
	decodeField(d *decoder, name []byte)
}

// decoder reads a sequence of JSON values. After the first error, its methods return zero values and its loops end, so
// callers check err only at the end of a response. A null counts as the zero value of any type. It is not safe for
// concurrent use.
type decoder struct {
	source  io.Reader
	readErr error // Counts only once data is used up.
	err     error

	data    []byte
	at      int  // The index of the first byte of data that is not consumed.
	pinned  bool // The consumed bytes must stay in place.
	busy    bool // The last read has filled the buffer.
	nesting int
	scratch []byte // Holds a field's name, or a key.
}

// response decodes the next response into target. The response may be wrapped in a field "result", as in a stream. If
// it has a field "error", response returns the text of that field's value.
func (d *decoder) response(target any) (failure []byte) {
	if next := d.peek(); next != '{' {
		d.unexpected(next)
	}
	m, decodesItself := target.(message)
	if !decodesItself {
		return d.unmarshalResponse(target)
	}

	result := reflect.ValueOf(m).Elem()
	result.Set(reflect.Zero(result.Type())) // An earlier attempt may have failed halfway.
	d.object(func(name []byte) {
		switch string(name) {
		case "result":
			d.message(m)
		case "error":
			failure = d.errorText()
		default:
			m.decodeField(d, name)
		}
	})
	if d.err != nil {
		result.Set(reflect.Zero(result.Type()))
	}
	return failure
}

func (d *decoder) unmarshalResponse(target any) (failure []byte) {
	text := d.raw()
	if d.err != nil {
		return nil
	}

	wrapper := decoder{data: text, readErr: io.EOF, scratch: d.scratch}
	wrapper.object(func(name []byte) {
		switch string(name) {
		case "result":
			text = wrapper.raw()
		case "error":
			failure = wrapper.errorText()
		default:
			wrapper.skip()
		}
	})
	if failure == nil {
		d.fail(json.Unmarshal(text, target))
	}
	return failure
}

func (d *decoder) errorText() []byte {
	if d.null() {
		return nil
	}
	return copyOf(d.raw())
}

// finish reads the source to its end. It returns an error if anything but whitespace is left. If the source fails
// instead of ending, that is only in readErr, because the last response was complete.
func (d *decoder) finish() error {
	if d.skipWhitespace() {
		d.unexpected(d.data[d.at])
	}
	return d.err
}

// shrink frees a buffer that an earlier response has made large.
func (d *decoder) shrink() {
	if rest := d.data[d.at:]; cap(d.data) > minBufferBytes && len(rest) < minBufferBytes {
		d.data, d.at, d.busy = append(make([]byte, 0, minBufferBytes), rest...), 0, false
	}
}

// Values

func (d *decoder) message(m message) { d.object(func(name []byte) { m.decodeField(d, name) }) }

// object calls field for each field of an object. That function must read or skip the value.
func (d *decoder) object(field func(name []byte)) {
	for more := d.enter('{', '}'); more; more = d.next('}') {
		d.scratch = append(d.scratch[:0], d.text()...) // Reading the colon may move the buffer.
		d.expect(':')
		field(d.scratch)
	}
}

// array calls element for each element of an array. That function must read or skip the element.
func (d *decoder) array(element func()) {
	for more := d.enter('[', ']'); more; more = d.next(']') {
		element()
	}
}

func (d *decoder) string() string {
	if d.null() {
		return ""
	}
	return string(d.text())
}

func (d *decoder) bool() bool {
	switch word := d.literal(); string(word) {
	case "true":
		return true
	case "false", "null":
	default:
		d.fail(fmt.Errorf("%.40q is not a boolean", word))
	}
	return false
}

func (d *decoder) int64() int64 {
	number, err := strconv.ParseInt(string(d.digits()), 10, 64)
	d.fail(err)
	return number
}

func (d *decoder) uint64() uint64 {
	number, err := strconv.ParseUint(string(d.digits()), 10, 64)
	d.fail(err)
	return number
}

// digits returns the text of a number, which the gateway writes as a string.
func (d *decoder) digits() []byte {
	switch {
	case d.peek() == '"':
		text := d.text()
		if len(text) > 0 && text[0] == '+' { // Unlike JSON, strconv allows this sign.
			d.unexpected('+')
		}
		return text
	case d.null():
		return []byte{'0'}
	default:
		return d.literal()
	}
}

// key reads a string in base64, and returns its bytes as a string.
func (d *decoder) key() string {
	d.scratch = d.base64(d.scratch)
	return string(d.scratch)
}

// base64 reads a string in base64. It decodes into buffer if that is large enough.
func (d *decoder) base64(buffer []byte) []byte {
	if d.null() {
		return buffer[:0]
	}

	// Valid base64 has no character that JSON escapes, so decoding it also validates the string. The exception is line
	// breaks, which the package base64 ignores. They make the result shorter than the text implies.
	if end := d.findQuote(); end > 0 {
		encoded := d.data[d.at+1 : d.at+end]
		decoded, err := decodeBase64(buffer, encoded)
		if err == nil && base64.StdEncoding.EncodedLen(len(decoded)) == len(encoded) {
			d.at += end + 1
			return decoded
		}
	}

	decoded, err := decodeBase64(buffer, d.text())
	d.fail(err)
	return decoded
}

func decodeBase64(buffer, encoded []byte) ([]byte, error) {
	if size := base64.StdEncoding.DecodedLen(len(encoded)); cap(buffer) < size {
		buffer = make([]byte, size)
	}
	size, err := base64.StdEncoding.Decode(buffer[:cap(buffer)], encoded)
	return buffer[:size], err
}

// skip validates and discards any value.
func (d *decoder) skip() {
	switch d.peek() {
	case '"':
		d.text()
	case '{':
		d.object(func([]byte) { d.skip() })
	case '[':
		d.array(d.skip)
	default:
		d.literal()
	}
}

// raw validates any value, and returns its text, which is valid until the next read.
func (d *decoder) raw() []byte {
	d.peek()
	start := d.at
	d.pinned = true
	d.skip()
	d.pinned = false
	return d.data[start:d.at]
}

// Tokens

// enter begins an object or an array, and reports whether it has a first element.
func (d *decoder) enter(opening, closing byte) bool {
	if d.null() {
		return false
	}
	d.expect(opening)
	if d.nesting == maxNesting {
		d.fail(errors.New("the JSON is nested too deeply"))
	}
	if d.peek() == closing {
		d.at++
		return false
	}
	d.nesting++
	return d.err == nil
}

// next reports whether an object or an array has another element.
func (d *decoder) next(closing byte) bool {
	if d.peek() == ',' {
		d.at++
		return true
	}
	d.expect(closing)
	d.nesting--
	return false
}

// null consumes a null if that is the next value.
func (d *decoder) null() bool {
	// No other valid literal starts with this letter.
	return d.peek() == 'n' && d.literal() != nil
}

// text reads a string, and returns its content, which is valid until the next read.
func (d *decoder) text() []byte {
	if next := d.peek(); next != '"' {
		d.unexpected(next)
		return nil
	}

	end, plain := 1, true
	for {
		rest := d.data[d.at:]
		for end < len(rest) && isPlain[rest[end]] {
			end++
		}
		switch {
		case end >= len(rest):
			if !d.require() {
				return nil
			}
		case rest[end] == '"':
			d.at += end + 1
			if plain {
				return rest[1:end]
			}
			return d.unquote(rest[:end+1])
		case rest[end] == '\\':
			end, plain = end+2, false
		default:
			end, plain = end+1, false
		}
	}
}

// isPlain marks the bytes that stand for themselves in a string, without any check.
var isPlain = func() (table [256]bool) {
	for character := ' '; character <= '~'; character++ {
		table[character] = character != '"' && character != '\\'
	}
	return table
}()

func (d *decoder) unquote(quoted []byte) []byte {
	var content string
	d.fail(json.Unmarshal(quoted, &content))
	return []byte(content)
}

// findQuote returns the distance from the quote that begins the next value to the next quote, which may be escaped. If
// the next value is no string, or has no end, it returns zero.
func (d *decoder) findQuote() int {
	if d.peek() != '"' {
		return 0
	}
	for searched := 1; ; {
		if found := bytes.IndexByte(d.data[d.at+searched:], '"'); found >= 0 {
			return searched + found
		}
		searched = len(d.data) - d.at
		if !d.require() {
			return 0
		}
	}
}

// literal reads a number, true, false or null. The result is valid until the next read, and is nil after an error.
func (d *decoder) literal() []byte {
	first, end := d.peek(), 0
	for d.err == nil && (d.at+end < len(d.data) || d.require()) && isInLiteral(d.data[d.at+end]) {
		end++
	}
	if d.err != nil {
		return nil
	}

	word := d.data[d.at : d.at+end]
	if string(word) != "true" && !json.Valid(word) {
		d.unexpected(first)
		return nil
	}
	d.at += end
	return word
}

func isInLiteral(c byte) bool {
	return 'a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '-' || c == '+' || c == '.' || c == 'E'
}

func (d *decoder) expect(wanted byte) {
	if next := d.peek(); next == wanted {
		d.at++
	} else {
		d.unexpected(next)
	}
}

// peek returns the next byte that is not whitespace, and does not consume it. After an error, it returns zero.
func (d *decoder) peek() byte {
	if d.at < len(d.data) && d.data[d.at] > ' ' {
		return d.data[d.at]
	}
	return d.peekAfterWhitespace()
}

func (d *decoder) peekAfterWhitespace() byte {
	if !d.skipWhitespace() && !d.require() {
		return 0
	}
	return d.data[d.at]
}

// skipWhitespace reports whether anything follows the whitespace. A heartbeat is whitespace too.
func (d *decoder) skipWhitespace() bool {
	for ; d.at < len(d.data) || d.fill(); d.at++ {
		if c := d.data[d.at]; c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return true
		}
	}
	return false
}

// Input

// require is like fill, for a place where the input must not end.
func (d *decoder) require() bool {
	if d.fill() {
		return true
	}
	if d.readErr == io.EOF {
		d.fail(io.ErrUnexpectedEOF)
	}
	d.fail(d.readErr)
	return false
}

// fill appends at least one byte to the buffer, or returns false. It may move the unconsumed bytes.
func (d *decoder) fill() bool {
	for d.readErr == nil && d.err == nil {
		if !d.pinned && d.at > 0 {
			d.data, d.at = d.data[:copy(d.data, d.data[d.at:])], 0
		}
		if size := cap(d.data); len(d.data) == size || d.busy && size < fullReadBytes {
			if size *= 2; size < minBufferBytes {
				size = minBufferBytes
			}
			d.data = append(make([]byte, 0, size), d.data...)
		}

		var count int
		count, d.readErr = d.source.Read(d.data[len(d.data):cap(d.data)])
		d.data = d.data[:len(d.data)+count]
		d.busy = len(d.data) == cap(d.data)
		if count > 0 {
			return true
		}
	}
	return false
}

func (d *decoder) unexpected(found byte) {
	if d.err == nil {
		d.fail(fmt.Errorf("the response is malformed at the character %q", found))
	}
}

// fail records the first error, if err is one. It discards the input, so that nothing more is decoded.
func (d *decoder) fail(err error) {
	if err != nil && d.err == nil {
		d.err, d.at = err, len(d.data)
	}
}
