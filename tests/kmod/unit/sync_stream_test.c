// SPDX-License-Identifier: GPL-2.0
/*
 * Directors that tell each other their connections by streams, in random histories.
 *
 *   sync_stream_test [COUNT [FIRST SEED]]
 *
 * A history has 2 to 8 directors, which all get connections, and clients that use their ports again.  The network loses,
 * repeats, delays and parts.  Directors pause, begin anew, get a server late, and tell more than their queues hold.  A
 * stranger plays recordings to everybody, and changes them.  One director may have another version or another key.
 *
 * Always: no director follows a record twice or out of order; none goes back to an earlier connection of a port; and the
 * director that forwards a connection keeps its server.  After the faults: all have every connection, with its server.
 *
 * A clock that steps makes ages wrong, so in such a history no port is used again.
 */
#include "kernel_shim.h"

#include <stdio.h>

#include "lib/state.c"
#include "lib/tcp_segment.c"
#include "sync/wire.c"
#include "sync/record.c"
#include "sync/stream.c"

int lvs_fail_alloc;
unsigned long lvs_steps;
void (*lvs_test_grace)(void);

enum {
	DIRECTORS = 8, PORTS = 32, SERVERS = 4, TAPE = 64,
	TICK = 4,			/* ms */
	DELAY = 10,			/* ticks at most */
	AGAIN = 4 * DELAY,		/* ticks before a port is used again */
	FAULTS = 6000 / TICK, CALM = 4500 / TICK,
};

static u64 seed, dice;
static u32 now;				/* ticks */

#define CHECK(c)                                                                                                 \
	do {                                                                                                     \
		if (!(c)) {                                                                                      \
			fprintf(stderr, "%s:%d: seed %llu, tick %u: %s\n", __FILE__, __LINE__, (unsigned long long)seed, now, #c); \
			exit(1);                                                                                 \
		}                                                                                                \
	} while (0)

static u32 draw(u32 below)
{
	dice = dice * 6364136223846793005ULL + 1442695040888963407ULL;
	return (u32)((dice >> 32) * below >> 32);
}

struct datagram {
	struct datagram *next;
	u32 from, to, len;
	u8 data[];
};

struct entry {
	u32 nth;			/* connection of its port; 0: none */
	u32 server, lastuse;		/* ticks of the director */
	bool open, own;
};

static struct director {
	u32 clock;			/* ticks ahead */
	u32 paused_until;
	u32 servers;			/* it has so many */
	u32 told;			/* records */
	u32 heard[DIRECTORS];		/* the last record of each; these outlive a new beginning */
	u32 deaf_until[DIRECTORS];
	u32 sweep_at[DIRECTORS];
	struct entry table[PORTS];
	struct lvs_stream streams[DIRECTORS];
} directors[DIRECTORS];

static struct port {
	u32 nth, server, at, ended;
	bool open;
} ports[PORTS];

static struct {
	u32 n, loss, repeats, delay;	/* percent; ticks */
	u32 alien;			/* the director that nobody understands, or DIRECTORS */
	bool has_key, other_key, steps;
	struct datagram *wire[DELAY + 1], *tape[TAPE];
} world;

static struct { unsigned long repeats, full, sweeps, stale, replaced, got[LVS_STREAM_OLD + 1]; } seen;

static u32 ticks_of(const struct director *d) { return now + d->clock; }
static u32 ms_of(const struct director *d) { return ticks_of(d) * TICK; }
static bool is_awake(u32 d) { return now >= directors[d].paused_until; }

/* ------------------------------------------------------------------ network -- */

static struct datagram *copy_of(const struct datagram *g)
{
	return memcpy(malloc(sizeof(*g) + g->len), g, sizeof(*g) + g->len);
}

static void put_on_wire(struct datagram *g, u32 delay)
{
	struct datagram **slot = &world.wire[(now + delay) % (DELAY + 1)];

	g->next = *slot;
	*slot = g;
}

static void transmit(u32 from, u32 to, const __le64 *head, const struct lvs_sync_batch *p)
{
	u32 body = p ? p->len : 0, place = draw(8 * TAPE);
	struct datagram *g = malloc(sizeof(*g) + LVS_SYNC_BATCH_HEAD + body);

	*g = (struct datagram){ .from = from, .to = to, .len = LVS_SYNC_BATCH_HEAD + body };
	memcpy(g->data, head, LVS_SYNC_BATCH_HEAD);
	if (p)
		memcpy(g->data + LVS_SYNC_BATCH_HEAD, p->body, body);
	if ((from == world.alien || to == world.alien) && !world.other_key)
		g->data[0]++;
	if (place < TAPE) {
		free(world.tape[place]);
		world.tape[place] = copy_of(g);
	}
	if (now < directors[to].deaf_until[from] || draw(100) < world.loss) {
		free(g);
		return;
	}
	if (draw(100) < world.repeats)
		put_on_wire(copy_of(g), 1 + draw(world.delay));
	put_on_wire(g, 1 + draw(world.delay));
}

static void play_recording(void)
{
	struct datagram *g = world.tape[draw(TAPE)];

	if (!g)
		return;
	g = copy_of(g);
	if (!draw(4)) {
		g->from = draw(world.n);
		g->to = (g->from + 1 + draw(world.n - 1)) % world.n;
	}
	/* Without a key, only UDP's checksum protects a body. */
	if (!draw(4))
		g->data[1 + draw((world.has_key ? g->len : LVS_SYNC_BATCH_HEAD) - 1)] ^= 1 << draw(8);
	put_on_wire(g, 1);
}

/* ---------------------------------------------------------------- directors -- */

static void begin_director(u32 n)
{
	struct director *d = &directors[n];
	u8 key[LVS_PEERS_KEY] = { 1, 2, 3, n == world.alien && world.other_key };
	u32 to;

	memset(d->table, 0, sizeof(d->table));
	d->clock = draw(2) ? draw(U32_MAX) : U32_MAX / TICK - now - draw(FAULTS);
	for (to = 0; to < world.n; to++) {
		const union nf_inet_addr own = { .all = { n + 1 } }, other = { .all = { to + 1 } };
		const siphash_key_t random = { { draw(U32_MAX), draw(U32_MAX) } };
		struct lvs_stream_keys keys;

		lvs_stream_end(&d->streams[to]);
		memset(&d->streams[to], 0, offsetof(struct lvs_stream, early));
		lvs_stream_keys(&keys, world.has_key ? key : NULL, &own, &other);
		lvs_stream_init(&d->streams[to], &keys, &random, ms_of(d));
	}
}

/* The numbers that only the test needs travel as addresses. */
static bool add_record(struct director *d, struct lvs_sync_batch *p, u32 port)
{
	const struct entry *e = &d->table[port];
	const struct lvs_sync_record r = {
		.af = AF_INET, .proto = IPPROTO_TCP, .state = e->open ? LVS_TCP_ESTABLISHED : LVS_TCP_TIME_WAIT,
		.cport = (u16)port, .caddr.ip = e->nth, .vaddr.ip = ++d->told, .daddr.ip = e->server,
		.idle = (u32)max((s32)(ticks_of(d) - e->lastuse), 0) * TICK,
	};

	return r.idle ? lvs_sync_batch_add(p, &r) : lvs_sync_batch_add_short(p, &r);
}

static void tell(u32 n, u32 port)
{
	struct director *d = &directors[n];
	struct lvs_sync_batch *p = lvs_sync_batch_new(ms_of(d));
	u32 to;

	d->table[port].lastuse = ticks_of(d);
	d->table[port].own = true;
	CHECK(add_record(d, p, port));
	lvs_stream_seal(&d->streams[0].keys, p);
	for (to = 0; to < world.n; to++)
		if (to != n)
			seen.full += lvs_stream_push(&d->streams[to], p, LVS_STREAM_QUEUE) == -ENOBUFS;
	lvs_sync_batch_put(p);
}

static void sweep(struct director *d, u32 to, u8 kind)
{
	struct lvs_sync_batch *p = lvs_sync_batch_new(ms_of(d));
	u32 *at = &d->sweep_at[to];

	if (kind & LVS_SYNC_BATCH_FIRST) {
		*at = 0;
		seen.sweeps++;
	}
	for (; *at < PORTS && p->count < 8; ++*at)
		CHECK(!d->table[*at].nth || add_record(d, p, *at));
	p->kind = kind | (*at == PORTS ? LVS_SYNC_BATCH_LAST : 0);
	lvs_stream_seal(&d->streams[0].keys, p);
	CHECK(!lvs_stream_push(&d->streams[to], p, LVS_STREAM_QUEUE));
	lvs_sync_batch_put(p);
}

/* As lvs_rx_apply() does. */
static void follow(struct director *d, u32 from, const struct lvs_sync_record *r, u32 age)
{
	struct entry *e = &d->table[r->cport];
	bool same = e->nth && e->server == r->daddr.ip;
	u32 idle = (u32)max((s32)(ticks_of(d) - e->lastuse), 0);

	CHECK(r->vaddr.ip > d->heard[from]);
	d->heard[from] = r->vaddr.ip;
	if (e->nth && lvs_sync_is_stale(age, idle, !same && e->own)) {
		seen.stale += r->caddr.ip < e->nth;
		return;
	}
	CHECK(r->caddr.ip >= e->nth);
	seen.replaced += e->nth && !same;
	if (r->daddr.ip < d->servers) {
		*e = (struct entry){ r->caddr.ip, r->daddr.ip, ticks_of(d) - age, r->state == LVS_TCP_ESTABLISHED, same && e->own };
		return;
	}
	e->nth = 0;
	lvs_stream_missed(&d->streams[from], d->servers);
}

static void receive(const struct datagram *g)
{
	struct director *d = &directors[g->to];
	struct lvs_stream *s = &d->streams[g->from];
	struct lvs_sync_batch *p = lvs_sync_batch_new(0);
	struct lvs_sync_record r;
	enum lvs_stream_got got;
	u32 at;

	memcpy((u8 *)p + offsetof(struct lvs_sync_batch, head), g->data, g->len);
	got = lvs_stream_check(&s->keys, p, g->len);
	if (got == LVS_STREAM_GOOD)
		got = lvs_stream_receive(s, ms_of(d), p);
	else
		lvs_sync_batch_put(p);
	seen.got[got]++;
	while ((p = lvs_stream_take(s, ms_of(d)))) {
		CHECK(g->from != world.alien && g->to != world.alien);
		for (at = 0; at < p->len;) {
			CHECK(lvs_sync_batch_next(p, &at, &r) == 1);
			follow(d, g->from, &r, (ms_of(d) - p->made + r.idle) / TICK);
		}
		lvs_sync_batch_put(p);
	}
}

/* A stream that says it has nothing to do is not asked, as by the module's timer. */
static void work(u32 n)
{
	struct director *d = &directors[n];
	__le64 head[LVS_SYNC_BATCH_HEAD / 8];
	const struct lvs_sync_batch *p;
	u32 to;
	u8 kind;

	for (to = 0; to < world.n; to++) {
		struct lvs_stream *s = &d->streams[to];

		if (to == n)
			continue;
		if ((kind = lvs_stream_bulk_kind(s)))
			sweep(d, to, kind);
		if (lvs_stream_wait(s, ms_of(d)))
			continue;
		lvs_stream_request_bulk(s, ms_of(d), d->servers);
		while (lvs_stream_next(s, ms_of(d), head, &p))
			transmit(n, to, head, p);
	}
}

/* ---------------------------------------------------------------- histories -- */

static bool knows(u32 n, u32 port)
{
	const struct entry *e = &directors[n].table[port];

	return e->nth == ports[port].nth && e->server == ports[port].server && e->open;
}

static void client_acts(u32 port, u32 n)
{
	struct port *c = &ports[port];

	if (!c->open) {
		if (!is_awake(n) || (c->nth && (world.steps || now - c->ended < AGAIN)))
			return;
		*c = (struct port){ c->nth + 1, (c->server + 1 + draw(SERVERS - 2)) % (SERVERS - 1), n, 0, true };
		if (directors[n].servers == SERVERS && !draw(4) && !world.steps)
			c->server = SERVERS - 1;
		directors[n].table[port] = (struct entry){ .nth = c->nth, .server = c->server, .open = true };
		tell(n, port);
		return;
	}
	/* A router sends it to another director. */
	if (!draw(3) && is_awake(n) && knows(n, port))
		c->at = n;
	if (!is_awake(c->at))
		return;
	if (!draw(2)) {
		directors[c->at].table[port].open = c->open = false;
		c->ended = now;
	}
	tell(c->at, port);
}

static void crash(u32 n)
{
	u32 port;

	for (port = 0; port < PORTS; port++)
		if (ports[port].open && ports[port].at == n) {
			ports[port].open = false;
			ports[port].ended = now;
		}
	begin_director(n);
}

static void misfortune(u32 n, u32 other)
{
	u32 until = min(now + draw(5000 / TICK), (u32)FAULTS), i;

	switch (draw(7)) {
	case 0:
		directors[other].deaf_until[n] = until;
		/* fall through */
	case 1:
		directors[n].deaf_until[other] = until;
		break;
	case 2:
		directors[n].paused_until = until;
		break;
	case 3:
		crash(n);
		break;
	case 4:
		directors[n].servers = SERVERS;
		break;
	case 5:
		if (world.steps)
			directors[n].clock += draw(2) ? draw(3600000 / TICK) : -draw(2000 / TICK);
		break;
	default:
		if (world.n <= 3 && ports[0].open && is_awake(ports[0].at))
			for (i = 0; i < LVS_STREAM_QUEUE + 10; i++)
				tell(ports[0].at, 0);
	}
}

static void tick(void)
{
	struct datagram **slot = &world.wire[now % (DELAY + 1)], *g;
	u32 i;

	while ((g = *slot)) {
		*slot = g->next;
		if (is_awake(g->to))
			receive(g);
		free(g);
	}
	for (i = 0; i < world.n; i++)
		if (is_awake(i))
			work(i);
	for (i = 0; i < PORTS; i++)
		CHECK(!ports[i].open || directors[ports[i].at].table[i].server == ports[i].server);
	now++;
}

static void begin_world(void)
{
	u32 i;

	dice = seed * 0x9e3779b97f4a7c15ULL;
	now = 0;
	memset(ports, 0, sizeof(ports));
	memset(&world, 0, sizeof(world));
	world.n = draw(32) ? 2 + draw(2) : 4 + draw(DIRECTORS - 3);
	world.loss = draw(2) ? 10 : draw(30);
	world.repeats = draw(20);
	world.delay = 1 + draw(DELAY);
	world.has_key = draw(4);
	world.alien = world.n > 2 && !draw(4) ? 0 : DIRECTORS;
	world.other_key = world.has_key && draw(2);
	world.steps = !draw(5);
	for (i = 0; i < world.n; i++) {
		memset(&directors[i], 0, offsetof(struct director, table));
		directors[i].servers = SERVERS - !draw(4);
		begin_director(i);
	}
}

static void end_world(void)
{
	struct datagram *g;
	u32 i, k;

	for (i = 0; i < world.n; i++)
		for (k = 0; k < world.n; k++) {
			seen.repeats += directors[i].streams[k].repeats;
			lvs_stream_end(&directors[i].streams[k]);
		}
	for (i = 0; i <= DELAY; i++)
		while ((g = world.wire[i])) {
			world.wire[i] = g->next;
			free(g);
		}
	for (i = 0; i < TAPE; i++)
		free(world.tape[i]);
}

static bool is_in_step(void)
{
	u32 i, k;

	for (i = 0; i < world.n; i++) {
		for (k = 0; k < world.n; k++)
			if (k != i && lvs_stream_is_whole(&directors[i].streams[k], SERVERS) != (i != world.alien && k != world.alien))
				return false;
		for (k = 0; k < PORTS && i != world.alien; k++)
			if (ports[k].open && ports[k].at != world.alien && !knows(i, k))
				return false;
	}
	return true;
}

static void history(void)
{
	u32 i;

	begin_world();
	while (now < FAULTS) {
		if (!draw(6))
			client_acts(draw(PORTS), draw(world.n));
		if (!draw(300))
			misfortune(draw(world.n), draw(world.n));
		if (!draw(16))
			play_recording();
		tick();
	}
	for (i = 0; i < world.n; i++)
		directors[i].servers = SERVERS;
	/* The network stays as bad as it is. */
	while (now < FAULTS + 4 * CALM && (now < FAULTS + CALM || !is_in_step()))
		tick();
	CHECK(is_in_step());
	end_world();
}

/*
 * A receiver that needs @cost ticks for each datagram, and has a long queue.  Repeating whatever is not
 * acknowledged in time would fill that queue faster than it empties.
 */
static void test_a_slow_receiver(u32 cost)
{
	enum { PARCELS = 300 };
	struct datagram *first = NULL, **last = &first, *g;
	struct lvs_stream *s = &directors[0].streams[1];
	u32 sent = 0, i;

	seed = cost;
	begin_world();
	world.n = 2;
	world.alien = DIRECTORS;
	world.loss = world.repeats = 0;
	world.delay = 1;
	for (i = 0; i < world.n; i++) {
		directors[i].servers = SERVERS;
		begin_director(i);
	}
	while (!is_in_step())
		tick();
	world.loss = 10;
	s->repeats = 0;
	for (directors[0].table[0].nth = 1; sent < PARCELS; sent++)
		tell(0, 0);
	while (s->out.acked < s->out.queued) {
		struct datagram **slot = &world.wire[now % (DELAY + 1)];

		while ((g = *slot)) {
			if (g->to == 0) {
				slot = &g->next;
				continue;
			}
			*slot = g->next;
			g->next = NULL;
			*last = g;
			last = &g->next;
		}
		if (now % cost == 0 && (g = first)) {
			first = g->next;
			last = first ? last : &first;
			receive(g);
			free(g);
		}
		tick();
		CHECK(s->theirs && s->repeats < 3 * PARCELS);
	}
	CHECK(directors[1].heard[0] == directors[0].told);
	while ((g = first)) {
		first = g->next;
		free(g);
	}
	end_world();
}

/* From the paper on SipHash: the key is 0 to 15, the text 0 to 7. */
static void test_siphash(void)
{
	const siphash_key_t key = { { 0x0706050403020100ULL, 0x0f0e0d0c0b0a0908ULL } };
	const __le64 text = __cpu_to_le64(0x0706050403020100ULL);

	CHECK(siphash(&text, 8, &key) == 0x93f5f5799a932462ULL);
}

/* A batch made at @made, whose records have the client ports @first and the following ones. */
static struct lvs_sync_batch *batch_of(u32 made, u16 first, u32 records)
{
	struct lvs_sync_record r = { .af = AF_INET, .proto = IPPROTO_TCP, .state = LVS_TCP_ESTABLISHED };
	struct lvs_sync_batch *p = lvs_sync_batch_new(made);

	for (r.cport = first; p->count < records; r.cport++)
		CHECK(lvs_sync_batch_add(p, &r));
	return p;
}

static void test_the_batches_of_two_cpus_are_joined(void)
{
	enum { FULL = LVS_SYNC_BATCH_BODY / LVS_RECORD_SHORT, OWN = 20 };
	struct lvs_sync_batch *p = batch_of(2, 0, OWN);
	struct lvs_sync_batch *too_large = batch_of(2, OWN, FULL - OWN + 1);
	struct lvs_sync_batch *older = batch_of(U32_MAX, OWN, FULL - OWN);
	struct lvs_sync_record r;
	u32 at = 0, port;

	CHECK(!lvs_sync_batch_append(p, too_large) && p->count == OWN);
	CHECK(lvs_sync_batch_append(p, older) && p->count == FULL && p->made == U32_MAX);
	for (port = 0; port < FULL; port++)
		CHECK(lvs_sync_batch_next(p, &at, &r) == 1 && r.cport == port);
	CHECK(!lvs_sync_batch_next(p, &at, &r));

	lvs_sync_batch_put(p);
	lvs_sync_batch_put(too_large);
	lvs_sync_batch_put(older);
}

int main(int count, char **words)
{
	u64 many = count > 1 ? strtoull(words[1], NULL, 0) : 1000, first = count > 2 ? strtoull(words[2], NULL, 0) : 1;

	test_siphash();
	test_the_batches_of_two_cpus_are_joined();
	test_a_slow_receiver(1);
	test_a_slow_receiver(3);
	for (seed = first; seed < first + many; seed++)
		history();
	printf("streams: %llu histories; %lu batches repeated, %lu met a full queue, %lu sweeps, %lu servers replaced, "
	       "%lu records of earlier connections refused; datagrams: %lu of another version, %lu forged, %lu old\n",
	       (unsigned long long)many, seen.repeats, seen.full, seen.sweeps, seen.replaced, seen.stale,
	       seen.got[LVS_STREAM_FOREIGN], seen.got[LVS_STREAM_FORGED], seen.got[LVS_STREAM_OLD]);
	CHECK(many < 100 || (seen.repeats && seen.full && seen.replaced && seen.stale && seen.got[LVS_STREAM_FOREIGN] &&
			     seen.got[LVS_STREAM_FORGED] && seen.got[LVS_STREAM_OLD]));
	return 0;
}
