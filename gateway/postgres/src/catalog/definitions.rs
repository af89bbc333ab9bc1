//! The ids of the tables of `pg_catalog`, and the columns of its relations that have no rows here. Pure.

pub(super) const PG_CLASS_ID: i32 = 1_259;
pub(super) const PG_REWRITE_ID: i32 = 2_618;

const SYSTEM_TABLES: &str = "pg_aggregate:2600 pg_am:2601 pg_amop:2602 pg_amproc:2603 pg_attrdef:2604 pg_attribute:1249 pg_auth_members:1261 \
    pg_authid:1260 pg_cast:2605 pg_class:1259 pg_collation:3456 pg_constraint:2606 pg_conversion:2607 \
    pg_database:1262 pg_db_role_setting:2964 pg_default_acl:826 pg_depend:2608 pg_description:2609 pg_enum:3501 \
    pg_event_trigger:3466 pg_extension:3079 pg_foreign_data_wrapper:2328 pg_foreign_server:1417 \
    pg_foreign_table:3118 pg_index:2610 pg_inherits:2611 pg_init_privs:3394 pg_language:2612 pg_largeobject:2613 \
    pg_largeobject_metadata:2995 pg_namespace:2615 pg_opclass:2616 pg_operator:2617 pg_opfamily:2753 \
    pg_parameter_acl:6243 pg_partitioned_table:3350 pg_policy:3256 pg_proc:1255 pg_publication:6104 \
    pg_publication_namespace:6237 pg_publication_rel:6106 pg_range:3541 pg_replication_origin:6000 pg_rewrite:2618 \
    pg_seclabel:3596 pg_sequence:2224 pg_shdepend:1214 pg_shdescription:2396 pg_shseclabel:3592 pg_statistic:2619 \
    pg_statistic_ext:3381 pg_statistic_ext_data:3429 pg_subscription:6100 pg_subscription_rel:6102 \
    pg_tablespace:1213 pg_transform:3576 pg_trigger:2620 pg_ts_config:3602 pg_ts_config_map:3603 pg_ts_dict:3600 \
    pg_ts_parser:3601 pg_ts_template:3764 pg_type:1247 pg_user_mapping:1418";

/// There are no indexes, keys, locks, sequences, statistics of columns, extensions or replicas.
pub(super) const EMPTY: [(&str, &str); 18] = [
    (
        "pg_available_extension_versions",
        "name:name version:text installed:bool superuser:bool trusted:bool relocatable:bool schema:name requires:_name \
         comment:text",
    ),
    ("pg_available_extensions", "name:name default_version:text installed_version:text comment:text"),
    (
        "pg_constraint",
        "oid:oid conname:name connamespace:oid contype:char condeferrable:bool condeferred:bool convalidated:bool \
         conrelid:oid contypid:oid conindid:oid conparentid:oid confrelid:oid confupdtype:char confdeltype:char \
         confmatchtype:char conislocal:bool coninhcount:int4 connoinherit:bool conkey:_int2 confkey:_int2 conpfeqop:_oid \
         conppeqop:_oid conffeqop:_oid confdelsetcols:_int2 conexclop:_oid conbin:pg_node_tree",
    ),
    ("pg_group", "groname:name grosysid:oid grolist:_oid"),
    (
        "pg_index",
        "indexrelid:oid indrelid:oid indnatts:int2 indnkeyatts:int2 indisunique:bool indnullsnotdistinct:bool \
         indisprimary:bool indisexclusion:bool indimmediate:bool indisclustered:bool indisvalid:bool indcheckxmin:bool \
         indisready:bool indislive:bool indisreplident:bool indkey:int2vector indcollation:oidvector indclass:oidvector \
         indoption:int2vector indexprs:pg_node_tree indpred:pg_node_tree",
    ),
    ("pg_indexes", "schemaname:name tablename:name indexname:name tablespace:name indexdef:text"),
    (
        "pg_locks",
        "locktype:text database:oid relation:oid page:int4 tuple:int2 virtualxid:text transactionid:xid classid:oid \
         objid:oid objsubid:int2 virtualtransaction:text pid:int4 mode:text granted:bool fastpath:bool \
         waitstart:timestamptz",
    ),
    ("pg_prepared_xacts", "transaction:xid gid:text prepared:timestamptz owner:name database:name"),
    ("pg_publication_tables", "pubname:name schemaname:name tablename:name attnames:_name rowfilter:text"),
    (
        "pg_replication_slots",
        "slot_name:name plugin:name slot_type:text datoid:oid database:name temporary:bool active:bool active_pid:int4 \
         xmin:xid catalog_xmin:xid restart_lsn:pg_lsn confirmed_flush_lsn:pg_lsn wal_status:text safe_wal_size:int8 \
         two_phase:bool",
    ),
    ("pg_rules", "schemaname:name tablename:name rulename:name definition:text"),
    (
        "pg_seclabels",
        "objoid:oid classoid:oid objsubid:int4 objtype:text objnamespace:oid objname:text provider:text label:text",
    ),
    (
        "pg_sequences",
        "schemaname:name sequencename:name sequenceowner:name data_type:regtype start_value:int8 min_value:int8 \
         max_value:int8 increment_by:int8 cycle:bool cache_size:int8 last_value:int8",
    ),
    ("pg_stat_gssapi", "pid:int4 gss_authenticated:bool principal:text encrypted:bool"),
    (
        "pg_stat_replication",
        "pid:int4 usesysid:oid usename:name application_name:text client_addr:inet client_hostname:text client_port:int4 \
         backend_start:timestamptz backend_xmin:xid state:text sent_lsn:pg_lsn write_lsn:pg_lsn flush_lsn:pg_lsn \
         replay_lsn:pg_lsn write_lag:interval flush_lag:interval replay_lag:interval sync_priority:int4 sync_state:text \
         reply_time:timestamptz",
    ),
    (
        "pg_stat_user_indexes",
        "relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name idx_scan:int8 idx_tup_read:int8 \
         idx_tup_fetch:int8",
    ),
    (
        "pg_stats",
        "schemaname:name tablename:name attname:name inherited:bool null_frac:float4 avg_width:int4 n_distinct:float4 \
         most_common_vals:anyarray most_common_freqs:_float4 histogram_bounds:anyarray correlation:float4 \
         most_common_elems:anyarray most_common_elem_freqs:_float4 elem_count_histogram:_float4",
    ),
    ("pg_user_mappings", "umid:oid srvid:oid srvname:name umuser:oid usename:name umoptions:_text"),
];

/// Names and ids of the relations that are tables in PostgreSQL, and no views.
pub(super) fn system_tables() -> impl Iterator<Item = (&'static str, i32)> {
    let tables = SYSTEM_TABLES.split_whitespace().filter_map(|table| table.split_once(':'));
    tables.filter_map(|(name, id)| Some((name, id.parse().ok()?)))
}
