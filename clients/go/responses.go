package quorate

// This file has the responses that decode themselves: all that hold keys or events, and those of the writes to keys.

type responseHeader struct {
	ClusterID uint64
	Revision  int64
}

func (h *responseHeader) decodeField(d *decoder, name []byte) {
	switch string(name) {
	case "cluster_id":
		h.ClusterID = d.uint64()
	case "revision":
		h.Revision = d.int64()
	default:
		d.skip()
	}
}

// decodeKeyValue reads a key-value of a range or of an event.
func decodeKeyValue(d *decoder) (item KeyValue, lease int64) {
	d.object(func(name []byte) {
		switch string(name) {
		case "key":
			item.Key = d.key()
		case "value":
			item.Value = d.base64(nil)
		case "mod_revision":
			item.ModRevision = d.int64()
		case "lease":
			lease = d.int64()
		default:
			d.skip()
		}
	})
	return item, lease
}

// appendDoubling is like append. That function grows a long slice by only a quarter, and so copies it far more often.
func appendDoubling[T any](items []T, item T) []T {
	if len(items) == cap(items) {
		items = append(make([]T, 0, 2*len(items)+1), items...)
	}
	return append(items, item)
}

type rangeResponse struct {
	Header    responseHeader
	Kvs       []KeyValue
	LastLease int64 // The lease of the last key.
	More      bool
}

func (r *rangeResponse) decodeField(d *decoder, name []byte) {
	switch string(name) {
	case "header":
		d.message(&r.Header)
	case "kvs":
		r.Kvs = nil
		d.array(func() {
			item, lease := decodeKeyValue(d)
			r.Kvs, r.LastLease = appendDoubling(r.Kvs, item), lease
		})
	case "more":
		r.More = d.bool()
	default:
		d.skip()
	}
}

// writeResponse is the response to a put, a deletion, an increment, or a transaction without reads.
type writeResponse struct {
	Header         responseHeader
	Deleted, Value int64
	Succeeded      bool
}

func (r *writeResponse) decodeField(d *decoder, name []byte) {
	switch string(name) {
	case "header":
		d.message(&r.Header)
	case "deleted":
		r.Deleted = d.int64()
	case "value":
		r.Value = d.int64()
	case "succeeded":
		r.Succeeded = d.bool()
	default:
		d.skip()
	}
}

type watchResponse struct {
	Header          responseHeader
	HistoryID       uint64
	Canceled        bool
	CancelReason    string
	CompactRevision int64
	Events          []Event
}

func (r *watchResponse) decodeField(d *decoder, name []byte) {
	switch string(name) {
	case "header":
		d.message(&r.Header)
	case "history_id":
		r.HistoryID = d.uint64()
	case "canceled":
		r.Canceled = d.bool()
	case "cancel_reason":
		r.CancelReason = d.string()
	case "compact_revision":
		r.CompactRevision = d.int64()
	case "events":
		r.Events = nil
		d.array(func() { r.Events = appendDoubling(r.Events, decodeEvent(d)) })
	default:
		d.skip()
	}
}

func decodeEvent(d *decoder) (event Event) {
	d.object(func(name []byte) {
		switch string(name) {
		case "type":
			event.Deleted = d.string() == "DELETE"
		case "kv":
			item, _ := decodeKeyValue(d)
			event.Key, event.Value, event.Revision = item.Key, item.Value, item.ModRevision
		default:
			d.skip()
		}
	})
	return event
}

// runResponse is the response to a transaction across spaces.
type runResponse struct {
	Succeeded bool
	Parts     []partResponse
}

func (r *runResponse) decodeField(d *decoder, name []byte) {
	switch string(name) {
	case "succeeded":
		r.Succeeded = d.bool()
	case "parts":
		r.Parts = nil
		d.array(func() {
			r.Parts = append(r.Parts, partResponse{})
			d.message(&r.Parts[len(r.Parts)-1])
		})
	default:
		d.skip()
	}
}

type partResponse struct {
	SpaceID       uint64
	Revision      int64
	ResponsesLost bool
	Range         *rangeResponse // A draft reads at most one range in a request.
}

func (r *partResponse) decodeField(d *decoder, name []byte) {
	switch string(name) {
	case "space_id":
		r.SpaceID = d.uint64()
	case "revision":
		r.Revision = d.int64()
	case "responses_lost":
		r.ResponsesLost = d.bool()
	case "responses":
		d.array(func() { d.object(func(name []byte) { r.decodeOperation(d, name) }) })
	default:
		d.skip()
	}
}

func (r *partResponse) decodeOperation(d *decoder, name []byte) {
	if string(name) == "response_range" {
		r.Range = &rangeResponse{}
		d.message(r.Range)
	} else {
		d.skip()
	}
}
