//! The rows of the table of options. Pure.

use super::Verdict::{Honoured, NoEffect, Only, Refused};
use super::{Direction, FILE_FORMATS as FILES, OptionRow, Verdict};

pub(super) const READ: &[Direction] = &[Direction::Read];
pub(super) const WRITE: &[Direction] = &[Direction::Write];
pub(super) const BOTH: &[Direction] = &[Direction::Read, Direction::Write];

const CSV: &[&str] = &["csv"];
const JSON: &[&str] = &["json"];
const CSV_JSON: &[&str] = &["csv", "json"];
const TEXT: &[&str] = &["text"];
const PARQUET: &[&str] = &["parquet"];
const AVRO: &[&str] = &["avro"];
const ORC: &[&str] = &["orc"];
const XML: &[&str] = &["xml"];
const JDBC: &[&str] = &["jdbc"];
pub(super) const KAFKA: &[&str] = &["kafka"];
/// Tables with Iceberg metadata are Delta tables.
pub(super) const DELTA: &[&str] = &["delta", "iceberg"];
const ICEBERG: &[&str] = &["iceberg"];

const CONVERT: &str = "use a string column, and convert it in the query";
pub(super) const LEAVE_OUT: &str = "leave it out";

/// All options of readers and writers. The first row that has an option decides.
pub const OPTIONS: &[OptionRow] = &[
    // Reading Delta tables.
    row(DELTA, READ, "path versionAsOf timestampAsOf readChangeFeed readChangeData", Honoured),
    row(DELTA, READ, "startingVersion startingTimestamp endingVersion endingTimestamp", Honoured),
    // A batch read of Delta Lake ignores the options of writers and of streams.
    row(DELTA, READ, "mergeSchema overwriteSchema maxFilesPerTrigger maxBytesPerTrigger withEventTimeOrder", NoEffect),
    row(
        DELTA,
        READ,
        "ignoreDeletes ignoreChanges ignoreFileDeletion skipChangeCommits failOnDataLoss excludeRegex",
        NoEffect,
    ),
    row(DELTA, READ, "ignoreMissingFiles ignoreCorruptFiles", Only("false", "restore the files, or an intact version")),
    row(DELTA, READ, "fs.* dfs.*", Refused("set it for the session, as spark.hadoop.fs.…")),
    row(ICEBERG, READ, "snapshot-id as-of-timestamp branch tag start-snapshot-id end-snapshot-id", Honoured),
    row(DELTA, READ, "split-size lookback file-open-cost vectorization-enabled batch-size locality", NoEffect),
    // All plain files.
    row(FILES, BOTH, "path timeZone", Honoured),
    row(FILES, READ, "basePath pathGlobFilter recursiveFileLookup modifiedBefore modifiedAfter", Honoured),
    row(FILES, READ, "ignoreMissingFiles ignoreCorruptFiles", Honoured),
    row(FILES, READ, "maxFilesPerTrigger maxBytesPerTrigger", NoEffect),
    row(FILES, READ, "ignoreInvalidPartitionPaths", Only("false", "name the folders, and set basePath")),
    row(FILES, READ, "ignoredPathSegmentRegex", Refused("choose files by pathGlobFilter")),
    row(FILES, READ, "paths", Refused("pass a list of paths to load()")),
    row(FILES, READ, "badRecordsPath rescuedDataColumn", Refused("add a string column _corrupt_record to the schema")),
    row(FILES, WRITE, "compression maxRecordsPerFile partitionOverwriteMode", Honoured),
    row(FILES, WRITE, "mapreduce.fileoutputcommitter.marksuccessfuljobs", Honoured),
    row(FILES, WRITE, "replaceWhere", Refused("write a Delta table, or set partitionOverwriteMode to dynamic")),
    row(FILES, BOTH, "fs.*", Refused("set it in the session's builder, with spark.hadoop. before its name")),
    // CSV and JSON.
    row(CSV_JSON, BOTH, "dateFormat timestampFormat timestampNTZFormat encoding charset lineSep", Honoured),
    row(CSV_JSON, READ, "mode columnNameOfCorruptRecord multiLine", Honoured),
    row(CSV_JSON, READ, "samplingRatio", Honoured),
    row(CSV_JSON, BOTH, "locale", Only("en-US", CONVERT)),
    row(CSV_JSON, BOTH, "timeFormat singleVariantColumn", Refused(CONVERT)),
    row(CSV_JSON, READ, "enableDateTimeParsingFallback", Only("false", CONVERT)),
    row(CSV, BOTH, "header sep delimiter quote escape comment nullValue emptyValue", Honoured),
    row(CSV, BOTH, "ignoreLeadingWhiteSpace ignoreTrailingWhiteSpace", Honoured),
    row(CSV, READ, "inferSchema preferDate enforceSchema nanValue positiveInf negativeInf", Honoured),
    row(CSV, READ, "maxColumns maxCharsPerColumn maxMalformedLogPerPartition inputBufferSize", NoEffect),
    row(CSV, READ, "unescapedQuoteHandling", Only("STOP_AT_DELIMITER", "set escape to what the files have")),
    row(CSV, READ, "skipRows", Refused("set comment, or filter the rows")),
    row(CSV, READ, "columnPruning", Honoured),
    row(CSV, BOTH, "charToEscapeQuoteEscaping", Refused("leave it out: the escape character escapes itself")),
    row(CSV, WRITE, "quoteAll escapeQuotes codec extension", Honoured),
    row(JSON, READ, "primitivesAsString prefersDecimal dropFieldIfAllNull inferTimestamp", Honoured),
    row(JSON, READ, "allowComments allowSingleQuotes allowUnquotedFieldNames allowNumericLeadingZeros", Honoured),
    row(JSON, READ, "allowNonNumericNumbers allowBackslashEscapingAnyCharacter allowUnquotedControlChars", Honoured),
    row(JSON, READ, "explodeEmbeddedArray", Refused("set multiLine, and call explode()")),
    row(JSON, READ, "useUnsafeRow", NoEffect),
    row(JSON, WRITE, "ignoreNullFields", Honoured),
    row(JSON, WRITE, "pretty sortKeys writeNonAsciiCharacterAsCodePoint", Only("false", LEAVE_OUT)),
    // Text and Parquet.
    row(TEXT, BOTH, "lineSep", Honoured),
    row(TEXT, READ, "wholetext", Honoured),
    row(TEXT, BOTH, "encoding", Only("UTF-8", "use the format csv, which has other encodings")),
    row(PARQUET, READ, "mergeSchema", Honoured),
    row(PARQUET, BOTH, "datetimeRebaseMode int96RebaseMode", Only("CORRECTED", LEAVE_OUT)),
    row(PARQUET, WRITE, "parquet.compression", Honoured),
    row(PARQUET, WRITE, "parquet.block.size parquet.page.* parquet.enable.dictionary parquet.bloom.*", NoEffect),
    // ORC, Avro and XML.
    row(ORC, READ, "mergeSchema", Honoured),
    row(ORC, READ, "orc.force.positional.evolution", Only("false", "rename the columns with toDF()")),
    row(ORC, WRITE, "orc.compress", Honoured),
    row(ORC, WRITE, "orc.bloom.* orc.dictionary.* orc.column.encoding.* orc.stripe.* orc.row.index.*", NoEffect),
    row(ORC, BOTH, "orc.encrypt orc.mask orc.key.provider", Refused("encrypt the columns with aes_encrypt()")),
    row(AVRO, BOTH, "avroSchema avroSchemaUrl", Refused("declare a schema, or cast the columns")),
    row(AVRO, BOTH, "recordName recordNamespace recursiveFieldMaxDepth", Refused(LEAVE_OUT)),
    row(AVRO, BOTH, "positionalFieldMatching enableStableIdentifiersForUnionType", Only("false", LEAVE_OUT)),
    row(AVRO, READ, "ignoreExtension", Only("true", "choose files by pathGlobFilter")),
    row(AVRO, READ, "datetimeRebaseMode", Only("CORRECTED", LEAVE_OUT)),
    row(XML, READ, "rowTag inferSchema excludeAttribute encoding charset dateFormat timestampFormat", Honoured),
    row(XML, READ, "samplingRatio", Honoured),
    row(XML, READ, "rootTag", NoEffect),
    row(XML, READ, "mode", Only("PERMISSIVE", CONVERT)),
    row(XML, READ, "attributePrefix", Only("_", "rename the columns")),
    row(XML, READ, "valueTag", Only("_VALUE", "rename the columns")),
    row(XML, READ, "ignoreSurroundingSpaces multiLine preferDate", Only("true", LEAVE_OUT)),
    row(XML, READ, "ignoreNamespace prefersDecimal treatEmptyValuesAsNulls", Only("false", LEAVE_OUT)),
    row(XML, READ, "locale", Only("en-US", CONVERT)),
    row(XML, READ, "nullValue timestampNTZFormat singleVariantColumn", Refused(CONVERT)),
    row(XML, READ, "rowValidationXSDPath wildcardColName", Refused(LEAVE_OUT)),
    row(XML, WRITE, "rowTag rootTag dateFormat timestampFormat timestampNTZFormat", Honoured),
    row(XML, WRITE, "encoding charset", Only("UTF-8", LEAVE_OUT)),
    row(XML, WRITE, "attributePrefix", Only("_", "rename the columns")),
    row(XML, WRITE, "valueTag", Only("_VALUE", "rename the columns")),
    row(XML, WRITE, "arrayElementName", Only("item", LEAVE_OUT)),
    row(XML, WRITE, "validateName", Only("true", "rename the columns")),
    row(XML, WRITE, "declaration indent nullValue singleVariantColumn", Refused("write to_xml() as text")),
    // Writing Delta tables.
    row(DELTA, WRITE, "path mergeSchema overwriteSchema partitionOverwriteMode replaceWhere", Honoured),
    row(DELTA, WRITE, "txnAppId txnVersion userMetadata dataChange compression maxRecordsPerFile delta.*", Honoured),
    row(DELTA, WRITE, "optimizeWrite autoCompact writePartitionColumns", NoEffect),
    row(DELTA, WRITE, "checkpointLocation queryName parquet.block.size parquet.page.* parquet.vorder.*", NoEffect),
    row(DELTA, WRITE, "replaceOn replaceUsing targetAlias", Refused("use replaceWhere, or a merge")),
    row(DELTA, WRITE, "useNullIntolerantEqualityWithDPO", Only("false", "use replaceWhere, or a merge")),
    row(DELTA, WRITE, "versionAsOf timestampAsOf", Refused("restore that version first")),
    row(DELTA, WRITE, "merge-schema overwrite-mode", Honoured),
    row(
        DELTA,
        WRITE,
        "fanout-enabled distribution-mode target-file-size-bytes check-nullability check-ordering",
        NoEffect,
    ),
    row(DELTA, WRITE, "write-format", Only("parquet", LEAVE_OUT)),
    // Kafka. Other keys of Java's client tune it, and change no row.
    row(
        KAFKA,
        BOTH,
        "kafka.bootstrap.servers kafka.security.protocol kafka.sasl.mechanism kafka.sasl.jaas.config",
        Honoured,
    ),
    row(KAFKA, BOTH, "kafka.ssl.truststore.* kafka.ssl.keystore.* kafka.ssl.key.password", Honoured),
    row(KAFKA, BOTH, "kafka.ssl.endpoint.identification.algorithm kafka.sasl.login.callback.handler.class", Honoured),
    row(KAFKA, BOTH, "kafka.sasl.oauthbearer.token.endpoint.url kafka.sasl.oauthbearer.scope", Honoured),
    row(KAFKA, BOTH, "kafka.sasl.oauthbearer.client.credentials.*", Honoured),
    row(KAFKA, READ, "subscribe subscribePattern assign includeHeaders failOnDataLoss", Honoured),
    row(KAFKA, READ, "startingOffsets startingOffsetsByTimestamp* startingTimestamp", Honoured),
    row(KAFKA, READ, "endingOffsets endingOffsetsByTimestamp endingTimestamp", Honoured),
    row(KAFKA, WRITE, "topic kafka.max.request.size kafka.compression.type", Honoured),
    row(KAFKA, READ, "kafka.isolation.level", Honoured),
    row(KAFKA, READ, "kafka.auto.offset.reset", Refused("set startingOffsets")),
    row(KAFKA, BOTH, "kafka.key.* kafka.value.*", Refused("keys and values are bytes: convert them in the query")),
    row(KAFKA, BOTH, "kafka.interceptor.* kafka.partitioner.* kafka.transactional.id", Refused(LEAVE_OUT)),
    row(
        KAFKA,
        BOTH,
        "kafka.sasl.kerberos.* kafka.sasl.login.class",
        Refused("log in with PLAIN, SCRAM, OAUTHBEARER or a certificate"),
    ),
    row(
        KAFKA,
        BOTH,
        "kafka.* kafkaConsumer.* fetchOffset.* groupIdPrefix minPartitions maxRecordsPerPartition",
        NoEffect,
    ),
    row(KAFKA, READ, "maxOffsetsPerTrigger minOffsetsPerTrigger maxTriggerDelay", NoEffect),
    // PostgreSQL. Parameters of the URL count as options.
    row(JDBC, BOTH, "url user password ssl sslmode currentSchema dbtable", Honoured),
    row(JDBC, READ, "query partitionColumn numPartitions preferTimestampNTZ", Honoured),
    row(JDBC, WRITE, "truncate cascadeTruncate createTableColumnTypes numPartitions stringtype", Honoured),
    row(JDBC, BOTH, "driver fetchsize batchsize lowerBound upperBound partitionColumn preferTimestampNTZ", NoEffect),
    row(JDBC, BOTH, "ApplicationName isolationLevel reWriteBatchedInserts stringtype truncate pushDown*", NoEffect),
    row(JDBC, BOTH, "connectTimeout loginTimeout socketTimeout tcpKeepAlive prepareThreshold", NoEffect),
    // The drivers of MySQL and MariaDB.
    row(JDBC, BOTH, "useSSL requireSSL verifyServerCertificate connectionTimeZone serverTimezone", Honoured),
    row(JDBC, BOTH, "zeroDateTimeBehavior tinyInt1isBit yearIsDateType", Honoured),
    row(
        JDBC,
        BOTH,
        "allowPublicKeyRetrieval autoReconnect rewriteBatchedStatements useCursorFetch cachePrepStmts",
        NoEffect,
    ),
    row(JDBC, BOTH, "useUnicode characterEncoding permitMysqlScheme useCompression useLegacyDatetimeCode", NoEffect),
    row(JDBC, BOTH, "queryTimeout", Only("0", LEAVE_OUT)),
    row(JDBC, BOTH, "sessionVariables", Refused("set the variables in the server, or leave them out")),
    row(JDBC, READ, "customSchema", Refused("cast the columns after the read")),
    row(JDBC, READ, "sessionInitStatement prepareQuery", Refused("put all of it into the option query")),
    row(JDBC, WRITE, "createTableOptions tableComment", Refused("create the table first, and set truncate to true")),
];

pub(super) const fn row(
    formats: &'static [&'static str],
    directions: &'static [Direction],
    names: &'static str,
    verdict: Verdict,
) -> OptionRow {
    OptionRow { formats, directions, names, verdict }
}
