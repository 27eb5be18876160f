/** English words that say nothing about a task. */
export const fillers = `
a about after again all also am an and another any are as at be been before being between both but by can could did do does each
every for from get give got had has have he her here him his how i if in into is it its just let like make me might more most
my need no not now of off on one only onto or other our out over per please s she should so some such t than that the their them
then there these they this those through to too up us use via want was we were what when where whether which while who whose why
will with would you your`;

/**
 * These words occur in many tasks and services. They get a low weight, even in a registry in which they happen to be
 * rare.
 */
export const commonWords = `
add back call change check create current data day find go handle help hour keep know last latest list long look manage many month
much name new next number old open provide put read run see send service set show start system take team tell time today tomorrow
track turn two update week work year yesterday`;

/**
 * A task names a case, such as "French", and a description names the kind, such as "translation". Each line has words of one
 * topic of software or business. A word can have several topics.
 */
export const topics = `
create add new generate produce issue provision
delete remove erase purge wipe destroy forget discard
update change edit modify adjust amend
find search lookup look locate query retrieve fetch discover
send deliver dispatch notify tell inform announce broadcast
check verify validate valid confirm inspect correct genuine legitimate
convert conversion transform turn export
cancel stop revoke disable terminate suspend deactivate
calculate compute estimate quote
approve approval review signoff authorize reject
extract parse pull read recognize recognition
predict forecast projection expect anticipate future likely trend
summary summarize summarise condense shorten digest gist recap tldr brief abstract
classify categorize category label annotate tag triage
duplicate deduplicate dedupe merge match same
payment pay paid charge card credit debit checkout refund money transaction visa mastercard stripe paypal chargeback dispute
invoice bill billing owe overdue unpaid receivable due dunning statement
subscription plan renew renewal recurring tier upgrade downgrade trial membership seat
tax vat gst duty levy customs tariff jurisdiction
currency exchange fx forex dollar euro yen pound franc peso rupee usd eur gbp jpy
accounting ledger bookkeeping journal balance reconcile reconciliation debit fiscal
bank transfer wire payout iban sepa ach remittance deposit treasury
expense reimburse reimbursement receipt claim mileage taxi meal
payroll salary wage payslip paycheck paystub compensation bonus earn deduction
cost spend spent budget expensive cheap finops saving bill
price pricing discount coupon promo promotion voucher markdown rate fee fare expensive cheap
loyalty reward points redeem gift perk tier miles frequent
fraud fraudulent risk risky suspicious scam stolen abuse fake
kyc aml sanction passport identity laundering watchlist
loan lending mortgage borrow creditworthiness underwriting insurance premium
shares equity ticker market trading portfolio invest
order purchase buy bought cart basket checkout shop
product catalog catalogue sku item merchandise goods assortment
inventory stock warehouse units shelf restock replenish quantity remaining sold onhand shortage supplies reorder
shipping shipment parcel package delivery courier carrier freight postage fedex dhl consignment arrive
return rma refund warranty defective damaged
supplier vendor procurement requisition purchasing sourcing
customer client buyer shopper consumer subscriber
crm lead prospect deal opportunity sales salesforce contact
support helpdesk ticket complaint case zendesk inquiry
marketing campaign newsletter audience segment advertising ad mailing unsubscribe
social tweet twitter linkedin instagram facebook follower
survey poll questionnaire feedback nps form satisfaction rating review stars
recommend recommendation suggest suggestion personalize related similar upsell
contract agreement legal clause nda terms lawyer
sign signature esignature docusign countersign signer
privacy gdpr pii personal consent redact anonymize anonymise mask sensitive scrub strip erasure
audit trail compliance evidence accessed tamper
employee staff colleague coworker worker personnel people hr manager boss org directory teammate department
vacation leave holiday pto absence sick
recruit hire hiring candidate applicant interview resume cv vacancy apply job opening position
timesheet hours billable attendance shift roster overtime rota clockin staffing
course training learn lesson student quiz education certification exam
patient medical doctor clinic clinical prescription drug medication diagnosis
travel trip flight hotel itinerary airline fly plane train accommodation guest stay night suite airport
calendar meeting appointment schedule slot invite availability agenda meet talk busy free reschedule diary
book booking reserve reservation room desk
office building badge door visitor guest facility parking lock unlock keycard
laptop device hardware equipment asset computer mdm
food restaurant menu meal lunch recipe catering dinner breakfast dining dish drink kitchen ingredient allergen allergy vegan nutrition
email mail inbox smtp mailbox imap gmail outlook bounce
sms text phone mobile cell twilio whatsapp
call telephone telephony dial voip voicemail ivr phone
push notification ios android iphone mobile
chat slack channel message dm discord thread conversation post
wiki knowledge documentation docs handbook article manual guide faq confluence notes policy runbook
document pdf docx word printable print render template letter
spreadsheet excel sheet xlsx csv cell row column workbook formula
slide presentation deck powerpoint pptx
cms blog publish content article headline editorial
task todo issue ticket bug backlog sprint jira kanban story tracker defect
translate translation language localize localization locale i18n multilingual english german french spanish italian portuguese dutch russian chinese japanese korean arabic
grammar spelling spell typo proofread writing style
sentiment tone mood emotion angry happy unhappy positive negative opinion feel
moderate moderation toxic offensive abusive hate nsfw profanity inappropriate spam nudity unsafe
image photo picture photograph thumbnail jpeg jpg png webp avatar logo illustration
resize crop shrink scale smaller compress thumbnail
ocr scan scanned handwriting handwritten paper photographed
video movie clip footage film mp4 transcode hls encode
audio speech voice spoken sound recording podcast mp3
transcribe transcript transcription caption subtitle dictation said
speak aloud narrate narration tts synthesize synthesis voiceover
chart graph plot diagram visualize visualization dashboard draw
barcode qr scannable ean
map geocode address coordinates latitude longitude gps location street postal postcode zip city place
route directions drive driving distance eta navigation driver vehicle fleet truck van car ride taxi shuttle pickup transport bus
weather rain temperature snow wind storm sunny climate umbrella
repair maintenance fix broken leak plumbing technician faulty
clean housekeeping tidy wash laundry dirty waste trash recycle
heating cooling hvac ventilation temperature warm hot cold thermostat
camera cctv surveillance footage
factory manufacturing assembly machine parts materials plant
property lease rent tenant landlord apartment estate
conference event venue attendee webinar party
music song playlist album artist
game player score leaderboard
research paper study citation patent scientific
competitor rival market benchmark
design mockup figma brand font icon color colour
onboarding offboarding joiner leaver starter newcomer
goal okr objective roadmap milestone appraisal
anomaly unusual outlier spike abnormal odd
churn attrition retention quit
api endpoint openapi swagger graphql mock stub
shorten shortener short redirect slug
sensor iot telemetry meter reading thermostat firmware
energy electricity power carbon emission co2 footprint greenhouse sustainability esg gas water utility kwh consumption
time timezone clock date utc
news headline rss feed press
web website site webpage page url internet online html link
scrape crawl crawler browser headless screenshot click
file storage store bucket blob object upload download s3 folder attachment drive save
backup restore snapshot recover recovery archive lost
database sql table postgres postgresql mysql db row select
schema migration migrate column ddl alter
analytics report bi kpi warehouse statistics revenue funnel retention figures
etl pipeline ingest sync dag airflow workflow orchestrate batch
dataset lineage provenance upstream downstream quality freshness
cache redis memcached cdn edge invalidate evict stale flush purge
queue topic kafka broker event stream publish consumer pubsub bus
webhook callback hook
cron schedule recurring periodic nightly daily weekly hourly timer job
embedding vector semantic similarity similar meaning nearest rag
model ml llm ai inference prompt completion gpu train
git repository repo commit branch merge pr github gitlab diff
code source function symbol codebase class method definition
build ci pipeline compile test jenkins flaky coverage
lint linter format formatter static style
sandbox execute run script snippet python javascript interpreter
deploy deployment release rollout rollback roll revert ship production staging canary promote version
artifact package library dependency npm maven pypi registry license
container kubernetes k8s pod docker cluster replica helm namespace workload
server vm machine instance host cloud aws azure gcp infrastructure terraform
flag toggle feature switch enable rollout turnon turnoff beta
experiment variant ab split significance control conversion lift
config configuration setting parameter option preference
log logging stdout stderr syslog lines output grep printed debug
metric monitoring cpu memory usage utilization prometheus grafana timeseries throughput
trace tracing span latency slow bottleneck performance profile
error exception crash stack stacktrace failure fail sentry broken died threw
incident alert page pager oncall outage escalate wake duty emergency
uptime status health down ping reachable downtime
load stress benchmark traffic concurrent
limit throttle quota rate
dns domain hostname subdomain cname zone nameserver
network firewall port ip vpn subnet proxy balancer ingress wifi internet block traffic
certificate cert tls ssl https x509 pki acme
secret password credential vault key token rotate
encrypt decrypt encryption cryptography cipher kms
login authenticate authentication auth sso signin session oauth mfa 2fa otp locked password identity logout signup
permission role access grant allowed authorization rbac privilege entitlement rights
user account profile member person
vulnerability vulnerable cve security exploit patch insecure flaw
virus malware antivirus infected malicious phishing threat`;
