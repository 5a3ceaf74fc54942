package quorate

import (
	"context"
	"strings"
)

const maxPageKeys = 1000

// Scanner reads the keys with a prefix in order, as they were at one revision. It holds one page at a time, and nothing
// that needs closing. It is not safe for concurrent use.
type Scanner struct {
	ctx     context.Context
	prefix  string
	pages   pager
	history history    // It is only read if there is more than one page.
	items   []KeyValue // The rest of the current page.
	item    KeyValue
	err     *Error
}

// Scan returns a Scanner, which sends its requests from Next. If ctx has no deadline, the client's timeout applies to
// each page.
func (c *Client) Scan(ctx context.Context, prefix string) *Scanner {
	return &Scanner{ctx: ctx, prefix: prefix, pages: c.newPager(prefix, 0)}
}

// Next moves to the next key. It returns false after the last key or a failure, so check Err then.
func (s *Scanner) Next() bool {
	for len(s.items) == 0 {
		if s.err != nil || s.pages.done {
			return false
		}
		s.items, s.err = s.nextPage()
	}
	s.item, s.items = s.items[0], s.items[1:]
	return true
}

// Item returns the key to which Next has moved.
func (s *Scanner) Item() KeyValue { return s.item }

// Revision returns the revision that the scan reads, once Next was called. A watch from the next revision misses no
// change.
func (s *Scanner) Revision() int64 { return s.pages.revision }

// Err returns the failure that has ended the scan, if any. If the revision was compacted, or replaced by a restore, the
// error matches ErrCompacted.
func (s *Scanner) Err() error { return s.err.orNil() }

// nextPage reads each page of a longer scan between two checks of the history. After a restore, the same revision may
// exist again with other keys.
func (s *Scanner) nextPage() ([]KeyValue, *Error) {
	isFirst := s.pages.revision == 0
	page, err := s.readPage()
	if err == nil && isFirst && page.More { // Most scans have one page, and so need no check.
		if err = s.checkHistory(); err == nil {
			page, err = s.readPage()
		}
	}
	if err == nil && !isFirst {
		err = s.checkHistory()
	}
	if err != nil {
		return nil, err
	}

	s.pages.advance(page)
	return page.Kvs, nil
}

func (s *Scanner) readPage() (rangeResponse, *Error) {
	ctx, cancel := withDefaultTimeout(s.ctx, s.pages.client.timeout)
	defer cancel()
	return s.pages.read(ctx)
}

// checkHistory fails if the history is not that of the last check. Only the start of a watch reports the history.
func (s *Scanner) checkHistory() *Error {
	ctx, cancel := withDefaultTimeout(s.ctx, s.pages.client.timeout)
	defer cancel()
	w := s.pages.client.newWatcher(ctx, keyRange(s.prefix, true), 0)
	defer w.Close()

	w.history = s.history
	err := w.connect()
	s.history = w.history
	return err
}

// pager reads the keys with a prefix in pages, all at one revision.
type pager struct {
	client   *Client
	keys     object // The range that is left.
	pageKeys int
	revision int64 // If this is zero, the first page sets it.
	done     bool
}

func (c *Client) newPager(prefix string, revision int64) pager {
	return pager{client: c, keys: keyRange(prefix, true), pageKeys: maxPageKeys, revision: revision}
}

// read requests the current page, which stays the current one until advance.
func (p *pager) read(ctx context.Context) (page rangeResponse, err *Error) {
	for {
		p.keys["limit"], p.keys["revision"] = p.pageKeys, p.revision
		err = p.client.do(ctx, p.client.newRequest(repeatable, "kv/range", p.keys), &page)

		// A rate limit has the same code, and smaller pages would only make it worse.
		isTooLarge := err != nil && err.Code == CodeResourceExhausted && strings.Contains(err.Message, "the answer")
		if !isTooLarge || p.pageKeys == 1 {
			break
		}
		p.pageKeys /= 2
	}
	if err != nil && err.Code == CodeOutOfRange { // The revision is compacted, or a restore has undone it.
		err = err.as(ErrCompacted)
	}
	return page, err
}

func (p *pager) advance(page rangeResponse) {
	if p.revision == 0 {
		p.revision = page.Header.Revision
	}
	p.done = !page.More
	if len(page.Kvs) > 0 {
		p.keys["key"] = []byte(page.Kvs[len(page.Kvs)-1].Key + "\x00")
	}
}
