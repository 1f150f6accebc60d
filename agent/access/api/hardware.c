/*
 * Every path below a node or a noderange that resources.c has no row for goes to the nodes' managers, and so does
 * everything below some paths that are about no node (`own`). The tables here say what is listed, what members of
 * api.read_group may read, and what needs a confluent that follows. That one has all nodes, so it gets what does not
 * depend on a manager: the polls of a deployment then reach the confluent that has begun it.
 *
 * Outlets and bays are driven by the manager of their PDU or enclosure. For a client of `collective on --here`, this member
 * borrows the nodes and drives them itself.
 *
 * A refusal is an error for each node, in the form in which confluent reports a node that fails:
 *
 *     {"databynode":{"n1":{"errorcode":501,"error":TEXT}}}        below /noderange/
 *     {"errorcode":501,"error":TEXT,…}                            below /nodes/
 *
 * One error for the whole request would not do: confluent's tools would then go on as if all nodes had succeeded.
 */
#include "config.h"
#include "api/hardware.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "api/audit.h"
#include "api/conn.h"
#include "api/file.h"
#include "api/outlets.h"
#include "api/resource_request.h"
#include "api/video.h"
#include "base/buf.h"
#include "base/macros.h"
#include "base/mem.h"
#include "base/text.h"
#include "expression/attribute.h"
#include "io/clock.h"
#include "model/db.h"
#include "noderange/noderange.h"
#include "wire/envelope.h"

#define NOT_IMPLEMENTED 501

#define NOT_FOLLOWING                                                                              \
	"needs a confluent that follows collectived, and the one on this server does not: repeat " \
	"'collective hardware enable' here"

/* What can be below a node or a noderange. Other names go to the managers, too. */
static const struct hardware_path {
	const char *name; /* as in listings: '/' at the end means that there is more below it */
	bool readable;	  /* may members of api.read_group retrieve it? */
	bool deploys;	  /* only a confluent that follows serves it, for any node */
} hardware[] = {
	{"boot/", true},
	{"configuration/", false},
	{"console/", false},
	{"deployment/", false, true},
	{"description", true},
	{"events/", true},
	{"health/", true},
	{"identify", true},
	{"inventory/", true},
	{"layout", false},
	{"media/", false},
	{"power/", true},
	{"sensors/", true},
	{"shell/", false},
	{"support/", false},
};

/* Below deployment/ of a node, beside what the agent serves itself. */
static const struct hardware_path deployment[] = {
	{"ident_image", false, true},
	{"remote_config/", false, true},
};

/* Paths that are about the member that is asked, not about nodes. */
static const struct hardware_path own[] = {
	{"deployment/", false, true},
	{"discovery/", false},
	{"events/", false},
	{"networking/", false},
	{"staging/", false},
	{"storage/", false},
};

/* The paths below a node that only the agent serves: a program has a copy of the attributes at most. */
static const char *const never[] = {"abbreviate", "attributes", "nodes", NULL};

/* The paths below a node that confluent lists without asking a device. */
static const char *const listings[] = {"boot", "configuration",
	"configuration/management_controller", "configuration/management_controller/alerts",
	"configuration/management_controller/certificate",
	"configuration/management_controller/extended", "configuration/management_controller/ntp",
	"configuration/storage", "configuration/system", "console", "events", "events/hardware",
	"health", "inventory", "inventory/firmware", "inventory/firmware/redfish",
	"inventory/firmware/updates", "inventory/hardware", "media", "power", "power/inlets",
	"sensors", "sensors/hardware", "sensors/hardware/normalized", "shell", "support", NULL};

/* Beside those of BMCs, the values of hardwaremanagement.method that confluent serves only at the node's manager. */
static const char *const managed_methods[] = {
	"affluent", "cnos", "deltapdu", "eatonpdu", "enos", "geist", "raritan", "tsmsol", NULL};

/* part: where the name is in the path. */
static const struct hardware_path *hardware_find(const struct resource_request *request,
	size_t part, const struct hardware_path *table, size_t n)
{
	for (size_t i = 0; i < n && part < request->n_parts; i++) {
		const char *rest = text_after(table[i].name, request->parts[part]);

		if (rest && (!*rest || text_eq(rest, "/")))
			return &table[i];
	}
	return NULL;
}

bool resource_is_own(const struct resource_request *request)
{
	return request->hardware && hardware_find(request, 0, own, ARRAY_SIZE(own));
}

bool resource_is_hardware(const struct resource_request *request)
{
	if (request->n_parts < 3 ||
		(!text_eq(request->parts[0], "nodes") && !text_eq(request->parts[0], "noderange")))
		return false;
	if (text_is_among(request->parts[2], never))
		return false;
	return request->hardware || hardware_find(request, 2, hardware, ARRAY_SIZE(hardware));
}

static void hardware_list(
	struct resource_request *request, const struct hardware_path *table, size_t n, bool deploys)
{
	for (size_t i = 0; i < n; i++) {
		if (deploys || !table[i].deploys)
			api_request_reply(request->req, envelope_new_item(table[i].name));
	}
}

void resource_reply_hardware_items(struct resource_request *request)
{
	if (!request->hardware || request->about_group)
		return;
	if (!request->n_parts)
		hardware_list(request, own, ARRAY_SIZE(own), request->hardware->follows);
	/* resources.c lists deployment/ of a node */
	if (request->n_parts == 2)
		hardware_list(request, hardware, ARRAY_SIZE(hardware), false);
	if (request->n_parts == 3 && text_eq(request->parts[2], "deployment"))
		hardware_list(
			request, deployment, ARRAY_SIZE(deployment), request->hardware->follows);
}

/* Returns what follows the name after this prefix, from its '/' on; NULL: the path has no such form. */
static const char *path_below(const char *path, const char *prefix)
{
	const char *name = text_after(path, prefix);

	return name ? strchr(name, '/') : NULL;
}

/* Returns what follows the node or the noderange; NULL: the path has neither. */
static const char *path_below_nodes(const char *path)
{
	const char *of_range = path_below(path, "/noderange/");
	const char *of_node = path_below(of_range ? of_range : path, "/nodes/");

	return of_node ? of_node : of_range;
}

bool api_hardware_is_possible_here(const char *operation, const char *path)
{
	const char *rest = path_below_nodes(path);

	if (!rest || (!text_eq(operation, "retrieve") && !text_eq(operation, "update")))
		return false;
	return text_starts(rest, "/power/") || text_starts(rest, "/boot/") ||
	       text_starts(rest, "/sensors/") || text_starts(rest, "/health/");
}

/* ---- refusals ---- */

static bool hardware_is_possible_here(const struct resource_request *request)
{
	return api_hardware_is_possible_here(
		request->operation, json_text(json_get(api_request_message(request->req), "path")));
}

static bool hardware_is_by_role(const struct resource_request *request)
{
	return api_request_peer(request->req)->login.granted;
}

/* True: the peer may not use this path, or not in this way. A parameter could name a file or an address that the program
 * opens with its own rights. */
static bool hardware_is_forbidden(
	const struct resource_request *request, const struct hardware_path *path)
{
	if (api_request_peer(request->req)->access == API_FULL || hardware_is_by_role(request))
		return false;
	return !path || !path->readable || !text_eq(request->operation, "retrieve") ||
	       json_count(request->parameters);
}

/* The path is this one below a node or a noderange. */
static bool hardware_path_is(
	const struct resource_request *request, const char *first, const char *second)
{
	return request->n_parts == 4 && text_eq(request->parts[2], first) &&
	       text_eq(request->parts[3], second);
}

/* The parameter "filename" if it has to be expanded for each node here: its values are checked, or they name passed
 * files. */
static const json *hardware_file_expression(const struct resource_request *request)
{
	const json *file = json_get(request->parameters, "filename");

	if (!*request->scope || !json_text(file) || !strchr(json_text(file), '{'))
		return NULL;
	return hardware_is_by_role(request) || api_request_has_files(request->req) ? file : NULL;
}

static enum api_identity hardware_file_identity(
	const struct resource_request *request, const char *name)
{
	size_t scheme = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
	bool writes = (request->n_parts > 2 && text_eq(request->parts[2], "support")) ||
		      (request->n_parts > 4 && text_eq(request->parts[4], "save_licenses"));

	/* the BMC fetches that itself */
	if (hardware_path_is(request, "media", "attach") && scheme &&
		text_starts(name + scheme, "://"))
		return API_AS_AGENT;
	if (!api_request_file_is_harmless(request->req, name, writes))
		return API_AS_USER;
	return writes ? API_AS_USER_IF_POSSIBLE : API_AS_AGENT;
}

/* file: the value of hardware_file_expression() for the nodes of a part; NULL: there is none. */
static enum api_identity hardware_identity(const struct resource_request *request, const char *file)
{
	const json *expression = file ? hardware_file_expression(request) : NULL, *it;
	enum api_identity identity = API_AS_AGENT;

	/* there it is the name for an upload */
	if (!hardware_is_by_role(request) || text_eq(request->parts[0], "staging"))
		return identity;
	json_foreach (it, request->parameters) {
		const char *name = it == expression ? file : json_text(it);
		enum api_identity needed = hardware_file_identity(request, name ? name : "");

		if (api_parameter_names_file(it) && needed > identity)
			identity = needed;
	}
	return identity;
}

void api_hardware_note_change(struct api_request *req, const json *parameters)
{
	const char *profile = json_text(json_get(parameters, "deployment.pendingprofile"));

	if (profile && *profile && req->conn)
		req->conn->deploys = true;
}

/* nodedeploy ignores errors while it arms a node. The choice of the boot device is the first step whose error it shows,
 * and it does not reset the node then. */
static bool hardware_boots_to_deploy(const struct resource_request *request)
{
	return request->req->conn && request->req->conn->deploys &&
	       hardware_path_is(request, "boot", "nextdevice") &&
	       text_eq(request->operation, "update");
}

/* Why nobody can serve the request; false: somebody can. */
static bool hardware_is_missing(const struct resource_request *request, struct err *ret)
{
	if (!request->hardware)
		err_set(ret, 0, "this server has no access to the hardware of nodes");
	else if (!request->hardware->follows && hardware_boots_to_deploy(request))
		err_set(ret, 0,
			"OS deployment " NOT_FOLLOWING ", or disarm the node with nodedeploy -c");
	else
		return false;
	return true;
}

/* Fails nodeconsole's first request if its client could not get the video of one of the nodes (api/video.h). */
static int hardware_check_video(const struct resource_request *request, const struct db *db,
	const struct bitset *nodes, struct err *err)
{
	const struct api_server *server = api_request_server(request->req);
	const struct api_peer *peer = api_request_peer(request->req);
	uint32_t node;

	if (!request->by_node || !hardware_path_is(request, "console", "ikvm_methods"))
		return 0;
	if (*peer->origin)
		return err_set(err, -ENOSYS, API_VIDEO_ELSEWHERE);
	bitset_foreach (node, nodes) {
		int rc = api_video_authorize(server, peer, "update", db_node_name(db, node), err);

		if (rc == 0)
			rc = api_video_authorize(
				server, peer, "create", db_node_name(db, node), err);
		if (rc < 0)
			return rc;
	}
	return 0;
}

static void hardware_emit_refusal(
	struct resource_request *request, const struct db *db UNUSED, const char *name)
{
	json *about = json_new_object();

	json_set_number(about, "errorcode", NOT_IMPLEMENTED);
	json_set_str(about, "error", request->refusal.text);
	api_request_reply(request->req,
		json_new_object_with("databynode", json_new_object_with(name, about)));
}

/* Refuses the request for each of the nodes. */
static void hardware_refuse(
	struct resource_request *request, const struct db *db, const struct bitset *nodes)
{
	struct err text = request->refusal;

	audit_request(request->req, NOT_IMPLEMENTED, text.text);
	if (request->by_node)
		resource_stream_nodes(request, db, nodes, hardware_emit_refusal);
	else
		resource_fail(request, -ENOSYS, text.text);
}

/* ---- parts ---- */

struct managed {
	const char *manager;
	const char *node;
	char *file; /* see hardware_file_expression() */
};

/* Orders the nodes by their parts. */
static int compare_parts(const struct managed *x, const struct managed *y)
{
	int rc = strcmp(x->manager, y->manager);

	return rc || !x->file ? rc : strcmp(x->file, y->file);
}

static bool hardware_is_shell(const struct resource_request *request)
{
	return request->n_parts >= 4 && text_eq(request->parts[2], "shell");
}

/* Confluent keeps the shells of each user apart, but takes all of ours for root's. So the ID of a user's is USER:ID. */
static int part_add_shell(const struct resource_request *request, struct buf *path)
{
	const char *user = api_request_peer(request->req)->user;
	const char *id = request->n_parts > 4 ? request->parts[4] : "";

	if (!hardware_is_by_role(request))
		return buf_printf(path, "/%s", id);
	if (*id)
		return buf_printf(path, "/%s:%s", user, id);
	return buf_printf(path, "/%s:%u", user, (unsigned)(random_u64() % 1000000));
}

/* Sets the file of each node. */
static int hardware_expand_files(const struct resource_request *request, const struct db *db,
	struct managed *all, size_t n, struct err *err)
{
	const char *expression = json_text(hardware_file_expression(request));
	int rc = 0;

	for (size_t i = 0; expression && i < n && rc == 0; i++) {
		CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
		uint32_t node;

		if (db_node_find(db, all[i].node, &node))
			rc = db_node_evaluate(db, node, expression, &text, err);
		all[i].file = xstrdup(buf_cstr(&text));
	}
	for (size_t i = 0; rc < 0 && i < n; i++)
		free(all[i].file);
	return rc;
}

static int compare_managed(const void *a, const void *b)
{
	const struct managed *x = a, *y = b;
	int rc = compare_parts(x, y);

	return rc ? rc : strcmp(x->node, y->node);
}

/* The path of the request with these nodes instead of its own. Confluent parses n[1:5000] five times as fast as a list of
 * the names. */
static char *part_path(const struct resource_request *request,
	const struct noderange_source *source, const char *const *nodes, size_t n)
{
	CLEANUP(freep) char *names = noderange_abbreviate(source, nodes, n, NULL, 0);
	bool starts_shell = hardware_is_shell(request) && text_eq(request->operation, "start");
	struct buf path = BUF_INIT(SIZE_MAX / 4);
	int rc = buf_printf(&path, "/%s/%s", request->parts[0], names);

	for (size_t i = 2; i < (starts_shell ? 4 : request->n_parts) && rc == 0; i++)
		rc = buf_printf(&path, "/%s", request->parts[i]);
	if (starts_shell && rc == 0)
		rc = part_add_shell(request, &path);
	assert(rc == 0);
	return buf_take(&path);
}

static struct api_hardware_part part_make(const struct resource_request *request,
	const struct noderange_source *source, const struct managed *at, size_t n)
{
	struct api_hardware_part part = {
		.manager = xstrdup(at->manager),
		.file = xstrdup_null(at->file),
		.nodes = xcalloc(n, sizeof(*part.nodes)),
		.n = n,
		.identity = hardware_identity(request, at->file),
	};

	for (size_t i = 0; i < n; i++)
		part.nodes[i] = xstrdup(at[i].node);
	part.path = part_path(request, source, (const char *const *)part.nodes, n);
	return part;
}

void api_hardware_parts_free(struct api_hardware_part *parts, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		for (size_t k = 0; k < parts[i].n; k++)
			free(parts[i].nodes[k]);
		free(parts[i].nodes);
		free(parts[i].manager);
		free(parts[i].path);
		free(parts[i].file);
		api_outlets_free(parts[i].outlets);
	}
	free(parts);
}

/* ---- choosing the member ---- */

/* The paths below a node that the node's manager need not serve, if confluent follows. */
static const struct {
	const char *path;
	bool local; /* the member that is asked serves it; otherwise hardware_member_for() chooses */
} managerless[] = {
	{"/deployment", true},
	{"/layout", true},
	{"/power/inlets", false},
	{"/power/reseat", false},
	{"/shell", false},
};

bool api_hardware_needs_no_manager(const char *path)
{
	const char *rest = path_below_nodes(path);

	for (size_t i = 0; rest && i < ARRAY_SIZE(managerless); i++) {
		if (text_starts(rest, managerless[i].path))
			return true;
	}
	return false;
}

static bool hardware_is_local(const struct resource_request *request)
{
	for (size_t i = 0; i < ARRAY_SIZE(managerless); i++) {
		if (text_eq(request->parts[2], managerless[i].path + 1))
			return managerless[i].local;
	}
	return false;
}

static bool hardware_is_listing(const struct resource_request *request)
{
	CLEANUP(buf_done) struct buf path = BUF_INIT(128);

	for (size_t i = 2; i < request->n_parts; i++) {
		if (buf_printf(&path, "%s%s", i > 2 ? "/" : "", request->parts[i]) < 0)
			return false;
	}
	return text_is_among(buf_cstr(&path), listings);
}

/* Returns "all", "default" or "inlet_NAME"; NULL: the request is not for a node's outlets. */
static const char *hardware_inlet(const struct resource_request *request)
{
	if (request->n_parts != 5 || !text_eq(request->parts[2], "power") ||
		!text_eq(request->parts[3], "inlets"))
		return NULL;
	return request->parts[4];
}

static bool attribute_is_pdu_of(const char *attribute, const char *inlet)
{
	const char *rest = text_after(attribute, "power."), *name = text_after(inlet, "inlet_");

	if (!rest || !attribute_refers_to_node(attribute))
		return false;
	if (name)
		return text_eq(text_after(rest, name), ".pdu");
	return text_eq(inlet, "all") || text_eq(rest, "pdu");
}

struct device_search {
	const struct db *db;
	uint32_t node;
	const char *inlet; /* NULL: the search is for the enclosure */
	struct bitset *found;
};

static bool device_search_on_value(const char *name, const struct db_value *value, void *arg)
{
	const struct device_search *search = arg;
	CLEANUP(buf_done) struct buf text = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	bool wanted = search->inlet ? attribute_is_pdu_of(name, search->inlet)
				    : text_eq(name, "enclosure.manager");
	uint32_t device;

	if (wanted && db_node_text(search->db, search->node, value, &text, NULL) == 0 &&
		db_node_find(search->db, buf_cstr(&text), &device))
		bitset_add(search->found, device);
	return true;
}

/* Adds the PDUs or the enclosure that the request drives in place of the node. Without a bay, a node reseats itself. */
static void hardware_add_devices(const struct resource_request *request, const struct db *db,
	uint32_t node, struct bitset *devices)
{
	struct device_search search = {db, node, hardware_inlet(request), devices};
	struct db_value bay;

	if (search.inlet || (hardware_path_is(request, "power", "reseat") &&
				    db_node_value(db, node, "enclosure.bay", &bay)))
		db_node_each(db, node, device_search_on_value, &search);
}

static bool hardware_is_active(const struct api_hardware *server, const char *member)
{
	return text_eq(member, server->name) || (*member && server->is_active(member, server->arg));
}

/* A program that is fed has only its member's nodes and their devices. */
static bool hardware_may_be_fed(const struct api_hardware *server, const char *member)
{
	return !text_eq(member, server->name) && hardware_is_active(server, member) &&
	       !server->is_followed(member, server->arg);
}

/* For what any confluent can do. An active manager is preferred, since it may be the only one on the node's network. */
static const char *hardware_any_member(const struct api_hardware *server, const char *manager)
{
	return hardware_is_active(server, manager) ? manager : server->name;
}

/* Returns the member that talks to this BMC or device; "": none can. */
static const char *hardware_member_by_method(
	const struct api_hardware *server, const struct db *db, uint32_t node)
{
	const char *manager = db_managed_text(db, node);
	struct db_value method;

	if (!db_node_value(db, node, "hardwaremanagement.method", &method) || !method.len ||
		text_eq(method.text, "ipmi") || text_eq(method.text, "redfish") ||
		text_is_among(method.text, managed_methods))
		return manager;
	return hardware_any_member(server, manager);
}

/* Chooses among the members of a node's devices. The confluent there reaches the others through their managers. */
static const char *hardware_member_of_devices(const struct api_hardware *server,
	const struct db *db, const struct bitset *devices, const char *manager)
{
	const char *chosen = "";
	uint32_t device;

	if (hardware_may_be_fed(server, manager))
		return manager;
	bitset_foreach (device, devices) {
		const char *member = hardware_member_by_method(server, db, device);

		/* The node's manager borrows a device that has none. */
		if (!*db_managed_text(db, device) && hardware_is_active(server, manager))
			return manager;
		if (hardware_may_be_fed(server, member) && hardware_is_active(server, manager))
			return manager;
		if (*member && !hardware_is_active(server, chosen))
			chosen = member;
	}
	return *chosen ? chosen : manager;
}

/* Returns the member whose program gets the request for this node; "": there is none. */
static const char *hardware_member_for(
	const struct resource_request *request, const struct db *db, uint32_t node)
{
	CLEANUP(bitset_done) struct bitset devices = BITSET_INIT;
	const struct api_hardware *server = request->hardware;
	const char *manager = db_managed_text(db, node);
	struct db_value method;

	if (!server->follows || hardware_path_is(request, "console", "session"))
		return manager;
	hardware_add_devices(request, db, node, &devices);
	if (!bitset_empty(&devices))
		return hardware_member_of_devices(server, db, &devices, manager);
	if (hardware_inlet(request) || hardware_is_shell(request) || hardware_is_listing(request))
		return hardware_any_member(server, manager);
	/* This confluent may have borrowed such a device, and otherwise words the error. */
	if (!*manager && db_node_value(db, node, "hardwaremanagement.method", &method) &&
		method.len && text_is_among(method.text, managed_methods))
		return server->name;
	return hardware_member_by_method(server, db, node);
}

/* ---- outlets ---- */

struct outlet_search {
	const struct resource_request *request;
	const struct db *db;
	const struct api_hardware_part *part;
	uint32_t node;
};

/* Returns what to do if an outlet of this PDU gives no answer. The caller frees it. */
static char *outlet_advice(const struct outlet_search *search, const char *name)
{
	const struct api_hardware *server = search->request->hardware;
	const bool here = api_request_peer(search->request->req)->here;
	const char *asked = search->part->manager, *member;
	uint32_t pdu;

	if (!db_node_find(search->db, name, &pdu))
		return xstrdup("there is no such node");
	member = hardware_member_by_method(server, search->db, pdu);
	if (here || (!*member && text_eq(asked, db_managed_text(search->db, search->node))))
		member = asked;
	if (!*member)
		return xasprintf("no member manages that PDU: choose one with nodeattrib %s "
				 "collective.manager=MEMBER",
			name);
	if (!text_eq(member, asked) && !hardware_is_active(server, member))
		return xasprintf("its manager %s is not active; root can bypass it: collective on "
				 "--here COMMAND",
			member);
	return xasprintf("check that %s can log in to that PDU", member);
}

/* Sets the text of one of the node's attributes; for an expression that does not evaluate, its name in braces. False: it is
 * unset or empty. */
static bool outlet_text(const struct outlet_search *search, const char *attribute, struct buf *ret)
{
	struct db_value value;

	if (!db_node_value(search->db, search->node, attribute, &value))
		return false;
	if (db_node_text(search->db, search->node, &value, ret, NULL) == 0)
		return ret->len;
	buf_reset(ret);
	return buf_printf(ret, "{%s}", attribute) == 0;
}

static bool outlet_search_on_value(const char *name, const struct db_value *value UNUSED, void *arg)
{
	const struct outlet_search *search = arg;
	CLEANUP(buf_done) struct buf pdu = BUF_INIT(ATTRIBUTE_VALUE_MAX);
	CLEANUP(buf_done) struct buf number = BUF_INIT(ATTRIBUTE_VALUE_MAX);

	if (!attribute_is_pdu_of(name, hardware_inlet(search->request)) ||
		!outlet_text(search, name, &pdu))
		return true;

	/* It is "power" or "power.NAME". */
	CLEANUP(freep) char *stem = xstrndup(name, strlen(name) - strlen(".pdu"));
	CLEANUP(freep) char *attribute = xasprintf("%s.outlet", stem);
	const char *supply = text_after(stem, "power.");
	CLEANUP(freep) char *inlet = supply ? xasprintf("inlet_%s", supply) : xstrdup("default");
	CLEANUP(freep) char *advice = outlet_advice(search, buf_cstr(&pdu));

	api_outlets_add(search->part->outlets,
		&(struct api_outlet){
			.node = db_node_name(search->db, search->node),
			.inlet = inlet,
			.pdu = buf_cstr(&pdu),
			.number = outlet_text(search, attribute, &number) ? buf_cstr(&number) : "?",
			.advice = advice,
		});
	return true;
}

static void part_add_outlets(
	const struct resource_request *request, const struct db *db, struct api_hardware_part *part)
{
	struct outlet_search search = {request, db, part};

	part->outlets = api_outlets_new();
	for (size_t i = 0; i < part->n; i++) {
		if (db_node_find(db, part->nodes[i], &search.node))
			db_node_each(db, search.node, outlet_search_on_value, &search);
	}
}

/* ---- handing over ---- */

static json *hardware_names(const struct db *db, const struct bitset *nodes)
{
	json *names = json_new_array();
	uint32_t node;

	bitset_foreach (node, nodes)
		json_add_str(names, db_node_name(db, node));
	return names;
}

/* local: to this member's program, whoever manages the nodes. Its answer does not name them. */
static void hardware_hand_over(struct resource_request *request, const struct db *db,
	const struct bitset *nodes, bool local)
{
	const struct api_hardware *server = request->hardware;
	const struct api_database *database = request->database;
	const struct noderange_source source = db_noderange_source(db);
	struct api_hardware_request ret = {
		.operation = request->operation,
		.by_node = request->by_node && !local,
		.video = hardware_path_is(request, "console", "ikvm"),
		.possible_here = hardware_is_possible_here(request),
		.own_items = hardware_is_shell(request) && hardware_is_by_role(request),
	};
	const bool here = api_request_peer(request->req)->here;
	CLEANUP(bitset_done) struct bitset involved = BITSET_INIT;
	const char *alone = database->alone ? database->alone(database->arg) : NULL;
	CLEANUP(freep) struct managed *all = xcalloc(bitset_count(nodes) + 1, sizeof(*all));
	struct err err = {""};
	size_t n = 0;
	uint32_t node;
	int rc;

	if (local || here)
		alone = server->name;
	bitset_copy(&involved, nodes);
	bitset_foreach (node, nodes)
		hardware_add_devices(request, db, node, &involved);
	/* brings the index up to date for these nodes, before any of its texts is used */
	bitset_foreach (node, &involved)
		(void)db_managed_is(db, node, "");
	bitset_foreach (node, nodes)
		all[n++] = (struct managed){alone ? alone : hardware_member_for(request, db, node),
			db_node_name(db, node)};
	rc = hardware_expand_files(request, db, all, n, &err);
	if (rc < 0) {
		resource_fail(request, -EINVAL, err.text);
		return;
	}
	qsort(all, n, sizeof(*all), compare_managed);
	ret.parts = xcalloc(n + 1, sizeof(*ret.parts));
	for (size_t begin = 0, end; begin < n; begin = end) {
		for (end = begin + 1; end < n && !compare_parts(&all[end], &all[begin]);)
			end++;
		ret.parts[ret.n++] = part_make(request, &source, all + begin, end - begin);
	}
	for (size_t i = 0; i < ret.n && hardware_inlet(request); i++)
		part_add_outlets(request, db, &ret.parts[i]);
	for (size_t i = 0; i < n; i++)
		free(all[i].file);
	if (ret.n > 1 && text_eq(request->parts[2], "layout")) {
		api_hardware_parts_free(ret.parts, ret.n);
		err_set(&request->refusal, 0,
			"a layout of the nodes of several managers " NOT_FOLLOWING
			", or ask for the nodes of one manager");
		hardware_refuse(request, db, nodes);
		return;
	}
	if (here)
		ret.borrowed = hardware_names(db, &involved);
	ret.req = resource_hand_over(request);
	audit_request(ret.req, 0, NULL);
	server->serve(&ret, server->arg);
}

/* ---- what the table in resources.c refers to ---- */

void resource_own(struct resource_request *request)
{
	const struct api_hardware *server = request->hardware;
	const struct hardware_path *path = hardware_find(request, 0, own, ARRAY_SIZE(own));
	struct api_hardware_request ret = {.operation = request->operation, .n = 1};

	if (hardware_is_forbidden(request, path)) {
		resource_fail(request, -EACCES, "Forbidden");
	} else if (!server->follows && path->deploys) {
		resource_fail(request, -ENOSYS, "OS deployment " NOT_FOLLOWING);
	} else if (!server->follows && json_get(request->parameters, "node")) {
		/* the program would keep the node for itself */
		resource_fail(request, -ENOSYS, "assigning discovered devices " NOT_FOLLOWING);
	} else {
		ret.parts = xcalloc(1, sizeof(*ret.parts));
		ret.parts->identity = hardware_identity(request, NULL);
		ret.req = resource_hand_over(request);
		audit_request(ret.req, 0, NULL);
		server->serve(&ret, server->arg);
	}
}

void resource_hardware(struct resource_request *request)
{
	CLEANUP(bitset_done) struct bitset nodes = BITSET_INIT;
	const struct hardware_path *path =
		hardware_find(request, 2, hardware, ARRAY_SIZE(hardware));
	const bool follows = request->hardware && request->hardware->follows;
	const bool deploys = path && path->deploys;
	const struct db *db;
	struct err err = {""};
	int rc;

	if (hardware_is_forbidden(request, path)) {
		resource_fail(request, -EACCES, "Forbidden");
		return;
	}
	if (api_request_peer(request->req)->here && !hardware_is_possible_here(request)) {
		resource_fail(request, -EACCES, API_HERE_ONLY);
		return;
	}
	db = resource_db(request);
	if (!db || !resource_nodes(request, db, &nodes))
		return;
	rc = hardware_check_video(request, db, &nodes, &err);
	if (rc < 0)
		resource_fail(request, rc, err.text);
	else if (hardware_is_missing(request, &request->refusal))
		hardware_refuse(request, db, &nodes);
	else if (deploys && !follows)
		/* for the whole request, since nodeapply shows no errors of single nodes */
		resource_fail(request, -ENOSYS, "OS deployment " NOT_FOLLOWING);
	else if (bitset_count(&nodes) == 0)
		resource_done(request);
	else
		hardware_hand_over(request, db, &nodes, follows && hardware_is_local(request));
}
